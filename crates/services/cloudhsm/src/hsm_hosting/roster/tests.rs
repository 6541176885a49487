use super::*;
use crate::hsm_hosting::lifecycle::tests::store_cluster;
use crate::queries::HsmQueries;
use crate::records::HsmStage;
use crate::workbench::Bench;

#[tokio::test]
async fn the_format_does_not_change() {
    let bench = Bench::new().await;
    store_cluster(&bench, &["hsm-a", "hsm-b"]).await;
    let mut clusters = bench.core.records.all_hsm_clusters().unwrap().records;
    clusters[0].record.hsms[1].stage = HsmStage::Zeroized;
    let text = encode(&clusters);
    assert_eq!(text, "strongroom-hsms 1\ncluster-abcdefghijk hsm-a\n");
    assert_eq!(decode(&text), [("cluster-abcdefghijk", "hsm-a")]);
}

#[test]
fn a_damaged_file_names_no_path_and_a_limited_number_of_hsms() {
    for line in [
        "cluster-/.. hsm-a",
        "cluster-a hsm-/../a",
        "/etc hsm-a",
        "cluster-a",
    ] {
        assert_eq!(decode(&format!("{HEADER}{line}\n")), [], "{line}");
    }
    assert_eq!(decode("strongroom-hsms 2\ncluster-a hsm-a\n"), []);
    let long = HEADER.to_owned() + &"cluster-a hsm-a\n".repeat(1000);
    assert_eq!(decode(&long).len(), HSMS_MAX);
}
