//! The file of `--map`: which namespace gets a queue or topic, and which ServiceAccount stands for an IAM role.

use std::collections::BTreeMap;

use anyhow::{Result, anyhow, ensure};
use cmq_base::text::yaml;
use cmq_model::grant::{GRANTS_MAX, Grant};
use cmq_model::identity::Subject;
use cmq_model::names::is_namespace;
use serde::Deserialize;
use serde_saphyr::Spanned;

use super::source::Tags;

const FORM: &str = "namespaces: [{prefix: shop-, namespace: shop}]";

pub(super) struct Map {
    rules: Vec<Rule>,
    /// By the ARN of a role.
    pub(super) roles: BTreeMap<String, Subject>,
}

/// Matches what has its prefix and its tag.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Rule {
    prefix: Option<String>,
    /// `KEY=VALUE`.
    tag: Option<String>,
    /// Valid in Kubernetes, and so a plain file name.
    pub(super) namespace: String,
    #[serde(default)]
    pub(super) grants: Vec<Grant>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    namespaces: Vec<Spanned<Rule>>,
    #[serde(default)]
    roles: BTreeMap<String, Spanned<String>>,
}

impl Map {
    /// An error begins with `file` and the line.
    pub(super) fn parse(file: &str, text: &str) -> Result<Self> {
        yaml::check_buffering(text).map_err(|limit| anyhow!("{file}:{}: {limit}", limit.line))?;
        let options = serde_saphyr::options! { with_snippet: false, budget: yaml::budget(text) };
        let document: Document = serde_saphyr::from_str_with_options(text, options).map_err(|error| {
            let (problem, remedy) = yaml::explain(&error, text);
            let line = error.location().map_or(1, |place| place.line());
            anyhow!("{file}:{line}: {problem}; allowed: {}", remedy.unwrap_or(FORM))
        })?;
        ensure!(!document.namespaces.is_empty(), "{file}:1: namespaces: has no rule; allowed: {FORM}");
        let mut map = Self { rules: Vec::new(), roles: BTreeMap::new() };
        for (index, rule) in document.namespaces.into_iter().enumerate() {
            let line = rule.referenced.line();
            rule.value.check().map_err(|problem| anyhow!("{file}:{line}: namespaces[{index}]: {problem}"))?;
            map.rules.push(rule.value);
        }
        for (role, account) in document.roles {
            let place = format!("{file}:{}: roles", account.referenced.line());
            ensure!(
                role.starts_with("arn:") && !role.ends_with(":root"),
                "{place}: {role} is no role; allowed: arn:aws:iam::ACCOUNT:role/NAME"
            );
            let subject = checked(account.value.parse()).map_err(|problem| anyhow!("{place}: {problem}"))?;
            map.roles.insert(role, subject);
        }
        Ok(map)
    }

    /// The first rule that matches.
    pub(super) fn rule(&self, name: &str, tags: &Tags) -> Option<&Rule> {
        self.rules.iter().find(|rule| {
            let tag = rule.tag.as_deref().and_then(|tag| tag.split_once('='));
            rule.prefix.as_deref().is_none_or(|prefix| name.starts_with(prefix))
                && tag.is_none_or(|(key, value)| tags.get(key).is_some_and(|found| found == value))
        })
    }
}

impl Rule {
    fn check(&self) -> Result<()> {
        ensure!(
            self.prefix.is_some() || self.tag.is_some(),
            "a rule needs prefix or tag; write prefix: \"\" to match everything"
        );
        ensure!(self.tag.as_ref().is_none_or(|tag| tag.contains('=')), "a tag is written KEY=VALUE");
        ensure!(
            is_namespace(&self.namespace) && has_plain_ends(&self.namespace),
            "a namespace has 1 to 63 lower-case letters and digits, and - between them"
        );
        ensure!(self.grants.len() <= GRANTS_MAX, "a rule has at most {GRANTS_MAX} grants");
        for grant in &self.grants {
            ensure!(!grant.rights.is_empty(), "each grant has at least one right");
            checked(grant.subject(&self.namespace))?;
        }
        Ok(())
    }
}

/// A manifest is stricter about the names than [`Subject`] is.
fn checked(subject: Result<Subject, &'static str>) -> Result<Subject> {
    let subject = subject.map_err(anyhow::Error::msg)?;
    ensure!(subject.as_str().split('/').all(has_plain_ends), "a name begins and ends with a letter or digit");
    Ok(subject)
}

fn has_plain_ends(name: &str) -> bool {
    name.trim_matches(['-', '.']) == name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_matches_wins() {
        let text = "namespaces:\n- {tag: team=a, prefix: x, namespace: both}\n- {tag: team=a, namespace: tag}\n\
                    - {prefix: x, namespace: prefix}";
        let map = Map::parse("map.yaml", text).unwrap();
        let namespace = |name: &str, team: &str| {
            let tags = Tags::from([("team".to_owned(), team.to_owned())]);
            map.rule(name, &tags).map_or("none", |rule| rule.namespace.as_str())
        };
        assert_eq!(
            [namespace("x1", "a"), namespace("y", "a"), namespace("x1", "ab"), namespace("y", "")],
            ["both", "tag", "prefix", "none"]
        );
    }

    #[test]
    fn a_mistake_names_its_line() {
        for (line, words) in [
            ("- {prefx: a, namespace: a}", "prefx"),
            ("- {namespace: a}", "namespaces[1]: a rule needs prefix or tag"),
            ("- {tag: team, namespace: a}", "KEY=VALUE"),
            ("- {prefix: a, namespace: ../a}", "a namespace has"),
            ("- {prefix: a, namespace: a-}", "a namespace has"),
            ("- {prefix: a, namespace: a, grants: [{serviceAccount: Web, rights: [send]}]}", "lower case"),
            ("- {prefix: a, namespace: a, grants: [{serviceAccount: web, rights: []}]}", "one right"),
            ("- {prefix: a, namespace: a, grants: [{serviceAccount: web, rights: [all]}]}", "all"),
            ("roles: {ledger: billing/worker}", "ledger is no role"),
            ("roles: {'arn:aws:iam::1:role/ledger': worker}", "NAMESPACE/NAME"),
        ] {
            let text = format!("namespaces:\n- {{prefix: b, namespace: b}}\n{line}\n");
            let error = Map::parse("map.yaml", &text).err().unwrap().to_string();
            assert!(error.starts_with("map.yaml:3: ") && error.contains(words), "{error}");
        }
    }
}
