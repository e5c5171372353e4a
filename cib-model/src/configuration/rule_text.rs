//! The short form of a rule: `TEST (and TEST)*` or `TEST (or TEST)*`, where a test is `defined NAME`,
//! `not defined NAME` or `NAME OPERATOR VALUE [as TYPE]`. Words are separated by spaces, and may be quoted.

use super::{AttributeTest, KeyPath, Operator, Rule, RuleTable};

const OPERATORS: [(&str, Operator); 6] = [
    ("==", Operator::Equal),
    ("!=", Operator::NotEqual),
    ("<", Operator::Less),
    ("<=", Operator::LessOrEqual),
    (">", Operator::Greater),
    (">=", Operator::GreaterOrEqual),
];

#[derive(Clone, Copy, PartialEq)]
enum Word<'t> {
    Bare(&'t str),
    Quoted(&'t str),
}

use Word::{Bare, Quoted};

impl<'t> Word<'t> {
    fn text(self) -> &'t str {
        let (Bare(text) | Quoted(text)) = self;
        text
    }
}

fn words(text: &str) -> Result<Vec<Word<'_>>, String> {
    let (mut rest, mut words) = (text.trim_start(), Vec::new());
    while let Some(first) = rest.chars().next() {
        let (word, after) = if matches!(first, '\'' | '"') {
            let (word, after) =
                rest[1..].split_once(first).ok_or("a quote in the rule is not closed")?;
            (Quoted(word), after)
        } else {
            let (word, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
            if word.contains(['(', ')']) {
                return Err(
                    "a rule has no parentheses; nest `all = [...]` and `any = [...]` instead"
                        .to_owned(),
                );
            }
            (Bare(word), after)
        };
        words.push(word);
        rest = after.trim_start();
    }
    Ok(words)
}

pub(super) fn parse(text: &str) -> Result<RuleTable, String> {
    let words = words(text)?;
    let is_any = words.contains(&Bare("or"));
    if is_any && words.contains(&Bare("and")) {
        return Err(
            "a rule cannot mix `and` with `or`; nest `all = [...]` and `any = [...]` instead"
                .to_owned(),
        );
    }
    let tests = words.split(|word| matches!(word, Bare("and" | "or"))).map(test);
    let mut tests = tests
        .map(|test| Ok(RuleTable::default().attribute(test?)))
        .collect::<Result<Vec<_>, String>>()?;
    Ok(match tests.len() {
        1 => tests.remove(0),
        _ if is_any => RuleTable::default().any(tests),
        _ => RuleTable::default().all(tests),
    })
}

fn test(words: &[Word<'_>]) -> Result<AttributeTest, String> {
    let of = |name: &Word<'_>| AttributeTest::default().name(name.text());
    match words {
        [Bare("defined"), name] => Ok(of(name).is(Operator::Defined)),
        [Bare("not"), Bare("defined"), name] | [Bare("not_defined"), name] => {
            Ok(of(name).is(Operator::NotDefined))
        }
        [name, Bare(symbol), value] => {
            let known = OPERATORS
                .iter()
                .find(|(known, operator)| known == symbol || operator.as_str() == *symbol);
            let (_, operator) = known.ok_or_else(|| {
                format!("unknown operator `{symbol}`; use ==, !=, <, <=, > or >=")
            })?;
            Ok(of(name).is(operator.clone()).value(value.text()))
        }
        [name, symbol, value, Bare("as"), Bare(kind)] => {
            Ok(test(&[*name, *symbol, *value])?.compare_as((*kind).to_owned()))
        }
        _ => Err(format!(
            "`{}` is not a test; write `NAME == VALUE` with spaces, `defined NAME` or `not defined NAME`",
            words.iter().map(|word| word.text()).collect::<Vec<_>>().join(" ")
        )),
    }
}

/// The short form, if it means the same.
pub(super) fn print(table: &RuleTable) -> Option<String> {
    let general = |parts: &[Rule]| -> Option<Vec<RuleTable>> {
        parts.iter().map(|part| part.table(&KeyPath::default()).ok()).collect()
    };
    let (all, any) = (general(&table.all)?, general(&table.any)?);
    let tests =
        [table].into_iter().chain(&all).chain(&any).filter_map(|part| part.attribute.as_ref());
    let text = tests.map(print_test).collect::<Option<Vec<_>>>()?.join(if any.is_empty() {
        " and "
    } else {
        " or "
    });
    let expected =
        RuleTable { all: Vec::new(), any: Vec::new(), ..table.clone() }.all(all).any(any);
    (parse(&text).ok()? == expected).then_some(text)
}

fn print_test(test: &AttributeTest) -> Option<String> {
    let name = quoted(test.name.as_ref()?);
    Some(match test.is.as_ref()? {
        Operator::Defined => format!("defined {name}"),
        Operator::NotDefined => format!("not defined {name}"),
        operator => {
            let (symbol, _) = OPERATORS.iter().find(|(_, known)| known == operator)?;
            let kind = test.compare_as.as_ref().map(|kind| format!(" as {}", kind.as_str()));
            format!(
                "{name} {symbol} {}{}",
                quoted(&test.value.as_ref()?.0),
                kind.unwrap_or_default()
            )
        }
    })
}

fn quoted(word: &str) -> String {
    let is_bare = !matches!(word, "" | "and" | "or")
        && !word.contains(|c: char| c.is_whitespace() || "()".contains(c));
    if is_bare { word.to_owned() } else { format!("'{word}'") }
}
