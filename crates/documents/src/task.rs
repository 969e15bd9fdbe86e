//! Tasks on text that are not supported, by the fields that their datasets have.

/// The name of the task, and what to do instead.
pub(super) fn unsupported<'a>(
    fields: impl Iterator<Item = &'a String>,
) -> Option<(&'static str, &'static str)> {
    let fields = Vec::from_iter(fields.map(|name| name.to_lowercase().replace(['_', ' '], "")));
    let has = |names: &[&str]| fields.iter().any(|field| names.contains(&field.as_str()));
    if has(&["chosen"]) && has(&["rejected"]) {
        Some((
            "preference pairs",
            "to learn the chosen answers alone, set `dataset.answer: chosen` with `dataset.prompt`, or `dataset.text: chosen` for whole chats",
        ))
    } else if has(&["tokens", "words"]) && has(&["nertags", "postags", "tags", "labels", "ner"])
        || has(&["text"]) && has(&["entities", "spans"])
    {
        Some((
            "entities or other tags of tokens",
            "the dataset `conllu` trains a tagger from scratch; `dataset.text` learns the texts alone",
        ))
    } else if has(&["sentence2", "text2", "sentenceb", "textb"])
        && has(&["score", "similarity", "similarityscore", "relatednessscore"])
    {
        Some((
            "scores of text pairs",
            "round them to classes, and join each pair by a pattern in `dataset.prompt`",
        ))
    } else {
        None
    }
}
