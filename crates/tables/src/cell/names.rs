//! What the name of a column suggests.

/// How pandas begins the name of a column without one.
pub(crate) const UNNAMED: &str = "Unnamed: ";

pub(crate) fn has_word(name: &str, words: &[&str]) -> bool {
    name.to_lowercase().split(|c: char| !c.is_alphanumeric()).any(|word| words.contains(&word))
}

pub(crate) fn is_identifier_name(name: &str) -> bool {
    let lower = name.to_lowercase();
    let is_camel_case = ["Id", "ID"]
        .iter()
        .any(|end| name.strip_suffix(end).is_some_and(|start| start.ends_with(char::is_lowercase)));
    is_camel_case
        || name.strip_prefix(UNNAMED) == Some("0")
        || ["index", "idx", "row", "rowid", "rownames", "__index_level_0__"].contains(&lower.as_str())
        || has_word(name, &["id", "uid", "uuid", "mrn"])
}

pub(crate) fn is_subject_name(name: &str) -> bool {
    let letters = name.to_lowercase().replace(|c: char| !c.is_alphabetic(), "");
    let subjects =
        ["patient", "subject", "participant", "person", "user", "customer", "student", "speaker", "employee"];
    let is_suffix = |rest: &str| ["", "id", "no", "nr", "num", "number", "code", "name"].contains(&rest);
    subjects.iter().any(|subject| letters.strip_prefix(subject).is_some_and(is_suffix))
}

pub(crate) fn is_birth_name(name: &str) -> bool {
    name.to_lowercase().contains("birth") || has_word(name, &["dob", "born"])
}

pub(crate) fn is_device_name(name: &str) -> bool {
    let letters = name.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "");
    let devices = [
        "device", "host", "node", "station", "site", "room", "location", "machine", "meter", "sensor", "mac",
    ];
    devices
        .iter()
        .any(|device| letters.strip_prefix(device).is_some_and(|rest| ["", "id", "name"].contains(&rest)))
}

/// Whether a column of this name tells who a person is.
pub(crate) fn is_personal_name(name: &str) -> bool {
    let letters = name.to_lowercase().replace(|c: char| !c.is_alphabetic(), "");
    let is_of_person = |start: &str| {
        [
            "", "first", "last", "full", "given", "family", "middle", "maiden", "sur", "fore", "home",
            "street", "contact",
        ]
        .contains(&start)
            || is_subject_name(start)
    };
    let stem = ["number", "no", "address"]
        .iter()
        .find_map(|end| letters.strip_suffix(end))
        .filter(|stem| !is_of_person(stem))
        .unwrap_or(&letters);
    let details = [
        "name",
        "address",
        "email",
        "phone",
        "telephone",
        "mobile",
        "ssn",
        "socialsecurity",
        "passport",
        "iban",
        "nhs",
        "mrn",
    ];
    details.iter().any(|detail| stem.strip_suffix(detail).is_some_and(is_of_person))
}
