use std::collections::BTreeMap;

use super::{Grid, Program};

const GRID: Grid = Grid {
    length: 4,
    period: 60,
};

/// Evaluates `expression` with m1 = 30 20 0 0 and m2 = 20 - 10 -.
fn evaluate(expression: &str) -> Result<String, String> {
    let queries = [("e", Some(expression)), ("m1", None), ("m2", None)];
    let program = Program::compile(&queries).map_err(|error| error.cause)?;
    let metrics = BTreeMap::from([
        (1, vec![Some(30.0), Some(20.0), Some(0.0), Some(0.0)]),
        (2, vec![Some(20.0), None, Some(10.0), None]),
    ]);
    let output = program.evaluate(0, GRID, metrics).unwrap();
    let values = output.series.iter().flat_map(|it| it.values.iter());
    let texts = values.map(|value| value.map_or("-".to_owned(), |it| it.to_string()));
    Ok(texts.collect::<Vec<_>>().join(" "))
}

#[test]
fn operators_have_the_usual_precedence() {
    for (expression, value) in [
        ("1 + 2 * 3", 7),
        ("8 - 4 - 2", 2),
        ("8 / 4 / 2", 1),
        ("2 ^ 3 ^ 2", 512),
        ("-2 ^ 2", -4),
        ("4 * 2 ^ -1", 2),
        ("1 OR 1 AND 0", 1),
        ("1 + 1 == 2 && 1e+1 > .5", 1),
    ] {
        let expected = vec![value.to_string(); GRID.length].join(" ");
        let actual = evaluate(&format!("TIME_SERIES({expression})"));
        assert_eq!(actual, Ok(expected), "{expression}");
    }
}

#[test]
fn work_is_limited() {
    let deep = format!("{}m1{}", "(".repeat(1000), ")".repeat(1000));
    assert!(evaluate(&deep).unwrap_err().contains("nested"));
    assert_eq!(
        evaluate(&vec!["m2"; 600].join("+")).unwrap(),
        "12000 - 6000 -"
    );
    // Each query doubles the array of the one before.
    let texts: Vec<_> = (1..64)
        .map(|n| (format!("e{n}"), format!("[e{0}, e{0}]", n - 1)))
        .collect();
    let mut queries = vec![("e0", None)];
    queries.extend(texts.iter().map(|(id, text)| (&**id, Some(&**text))));
    let error = Program::compile(&queries).unwrap_err();
    assert!(error.cause.contains("more than 1000 time series"));
}

#[test]
fn no_sequence_of_tokens_causes_a_panic() {
    let tokens = [
        "m1",
        "e",
        "0",
        "-",
        "/",
        "(",
        ")",
        "[",
        "]",
        ",",
        "FILL(",
        "IF(",
        "SUM(",
        "METRICS()",
        "LINEAR",
        "'",
        "é",
    ];
    let mut accepted = 0;
    for mut number in 0..tokens.len().pow(4) {
        let mut expression = String::new();
        for _ in 0..4 {
            expression += tokens[number % tokens.len()];
            number /= tokens.len();
        }
        accepted += usize::from(evaluate(&expression).is_ok());
    }
    assert!(accepted > 0);
}
