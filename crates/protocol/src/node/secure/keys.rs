//! Keys: each node's own from one secret, common ones by X25519 (RFC 7748), and what is told under them by ChaCha20-Poly1305
//! (RFC 8439).

use super::Secret;
use chacha20poly1305::aead::{Aead, KeyInit};
use chacha20poly1305::{ChaCha20Poly1305, Key, Nonce};
use hcddl_domain::NodeId;
use sha2::{Digest, Sha256};
use x25519_dalek::{X25519_BASEPOINT_BYTES, x25519};

/// Bytes of two shares under a key: 64, and 16 that prove that they are whole.
pub(super) const SEALED: usize = 80;

/// A secret that follows from others.
pub(super) fn derived(from: &Secret, purpose: &str, numbers: [u64; 2]) -> Secret {
    let mut hash = Sha256::new();
    hash.update(from);
    hash.update(purpose.as_bytes());
    numbers.iter().for_each(|number| hash.update(number.to_le_bytes()));
    hash.finalize().into()
}

/// What others may know of a secret key.
pub(super) fn public(secret: &Secret) -> Secret {
    x25519(*secret, X25519_BASEPOINT_BYTES)
}

/// What only two know: the same for (a, B) and (b, A).
pub(super) fn common(mine: &Secret, theirs: &Secret, purpose: &str) -> Secret {
    derived(&x25519(*mine, *theirs), purpose, [0, 0])
}

fn cipher(key: &Secret, from: NodeId, to: NodeId) -> ChaCha20Poly1305 {
    // Both directions have keys of their own, and each is used once: so the number of the message may always be 0.
    let key = derived(key, "direction", [u64::from(from.0), u64::from(to.0)]);
    ChaCha20Poly1305::new(&Key::from(key))
}

/// Bytes for one reader, and 16 more that prove that they are whole.
pub(super) fn seal_bytes(key: &Secret, from: NodeId, to: NodeId, bytes: &[u8]) -> Vec<u8> {
    cipher(key, from, to).encrypt(&Nonce::default(), bytes).expect("a piece of a model can be encrypted")
}

/// What was sealed, if it is whole and for this reader.
pub(super) fn unseal_bytes(key: &Secret, from: NodeId, to: NodeId, sealed: &[u8]) -> Option<Vec<u8>> {
    cipher(key, from, to).decrypt(&Nonce::default(), sealed).ok()
}

/// Two shares, for one reader.
pub(super) fn seal(key: &Secret, from: NodeId, to: NodeId, shares: [Secret; 2]) -> [u8; SEALED] {
    seal_bytes(key, from, to, &shares.concat()).try_into().expect("64 bytes and 16 more")
}

/// What was sealed, if it is whole and for this reader.
pub(super) fn unseal(key: &Secret, from: NodeId, to: NodeId, sealed: &[u8; SEALED]) -> Option<[Secret; 2]> {
    let plain = unseal_bytes(key, from, to, sealed)?;
    let (first, second) = plain.split_at_checked(32)?;
    Some([first.try_into().ok()?, second.try_into().ok()?])
}
