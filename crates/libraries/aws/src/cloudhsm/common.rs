//! Shapes that several groups of operations share.

use super::patterns;
use crate::{boolean, enumeration, list, map, text, timestamp};

pub use crate::cloudtrail::Text;

boolean!(Boolean);
timestamp!(Timestamp);

text!(
    ClusterId,
    "cluster-[2-7a-zA-Z]{11,16}",
    patterns::is_cluster_id
);
text!(
    BackupId,
    "backup-[2-7a-zA-Z]{11,16}",
    patterns::is_backup_id
);
text!(
    Region,
    r"[a-z]{2}(-(gov))?-(east|west|north|south|central){1,2}-\d",
    patterns::is_region
);
text!(
    HsmType,
    0..=32,
    r"((p|)hsm[0-9][a-z.]*\.[a-zA-Z]+)",
    patterns::is_hsm_type
);
text!(Field, "[a-zA-Z0-9_-]+", patterns::is_field);
text!(NextToken, 0..=256, ".*", patterns::is_line);

list!(Strings of Text);
map!(Filters, Field => Strings);

enumeration!(ClusterMode {
    Fips = "FIPS",
    NonFips = "NON_FIPS",
});
