use crate::storage::records::Sample;

fn sample(values: &[f64]) -> Sample {
    let mut sample = Sample::one(values[0]);
    values[1..].iter().for_each(|value| sample.record(*value));
    sample
}

/// A flush stores a copy, while calls keep adding to the original.
#[test]
fn values_that_arrive_during_a_flush_are_counted_once() {
    let scattered: Vec<f64> = (0..600)
        .map(|n| f64::from(1 << (n / 32)) * f64::from(32 + n % 32))
        .collect();
    for values in [&[1.0, 1.0, 1.0][..], &[1.0, 1.0, 2.0, 1.0], &scattered] {
        let all = sample(values);
        for stored_count in 1..values.len() {
            let mut stored = sample(&values[..stored_count]);
            let rest = all.clone().without(&stored).unwrap();
            stored.merge(&rest);
            assert_eq!(stored, all, "{stored_count}");
        }
        assert_eq!(all.clone().without(&all), None);
    }
}
