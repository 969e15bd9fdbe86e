//! A model's tokenizer.json, by Hugging Face's library.

use hcddl_documents::{self as documents, Failure, Tokens};
use tokenizers::{PostProcessor, TruncationDirection};

pub(super) struct Tokenizer(tokenizers::Tokenizer);

impl Tokenizer {
    pub fn new(json: &str) -> Result<Self, Failure> {
        let mut tokenizer: tokenizers::Tokenizer = json.parse()?;
        // Some files ask for a fixed length, which transformers ignores too.
        tokenizer.with_padding(None).with_truncation(None)?;
        Ok(Self(tokenizer))
    }
}

impl documents::Tokenizer for Tokenizer {
    fn id(&self, token: &str) -> Option<u32> {
        self.0.token_to_id(token)
    }

    fn special_len(&self) -> usize {
        self.0.get_post_processor().map_or(0, |processor| processor.added_tokens(false))
    }

    fn encode(&self, text: &str, adds_special: bool) -> Result<Tokens, Failure> {
        let encoding = self.0.encode(text, adds_special)?;
        let ends = encoding.get_offsets().iter().map(|(_, end)| *end).collect();
        Ok(Tokens { ids: encoding.get_ids().to_vec(), ends })
    }

    fn truncated(&self, text: &str, length: usize) -> Result<(Vec<u32>, bool), Failure> {
        let mut encoding = self.0.encode(text, false)?;
        encoding.truncate(length, 0, TruncationDirection::Right);
        let is_truncated = !encoding.take_overflowing().is_empty();
        Ok((self.0.post_process(encoding, None, true)?.get_ids().to_vec(), is_truncated))
    }

    fn spell(&self, ids: &[u32]) -> Result<String, Failure> {
        self.0.decode(ids, false)
    }

    fn decode(&self, ids: &[u32]) -> Result<String, Failure> {
        self.0.decode(ids, true)
    }
}
