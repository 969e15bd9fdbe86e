//! Instruction sets. All give the same bits; they differ in speed only.

use std::fmt;
use std::sync::OnceLock;

/// What this process computes with; decided once.
static CHOSEN: OnceLock<Isa> = OnceLock::new();

/// The instruction set that kernels are run with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isa {
    /// No particular instructions; fused multiply-add comes from the compiler's library where the processor
    /// has none.
    Portable,
    /// x86-64 with AVX2 and FMA.
    Avx2,
    /// x86-64 with AVX-512F.
    Avx512,
    /// 64-bit ARM.
    Neon,
}

/// Why an instruction set cannot be [selected](Isa::select), and which ones can.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsaError {
    message: String,
    allowed: String,
}

impl fmt::Display for IsaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; allowed: {}", self.message, self.allowed)
    }
}

impl std::error::Error for IsaError {}

impl Isa {
    /// What this process computes with: the one that was [selected](Self::select) or else the best of this
    /// machine.
    #[must_use]
    pub fn best() -> Self {
        *CHOSEN.get_or_init(|| *Self::available().last().unwrap_or(&Self::Portable))
    }

    /// Decides what this process computes with, before anything else asks for it.
    ///
    /// # Errors
    /// A name that no instruction set has or that this machine cannot run; another one is in use already.
    pub fn select(name: &str) -> Result<Self, IsaError> {
        let Some(isa) = Self::available().iter().find(|isa| isa.name() == name) else {
            let names: Vec<&str> = Self::available().iter().map(|isa| isa.name()).collect();
            let known = [Self::Portable, Self::Avx2, Self::Avx512, Self::Neon].map(Self::name);
            let what = if known.contains(&name) {
                "kernels that this machine cannot run"
            } else {
                "unknown kernels"
            };
            let message = format!("`{name}` names {what}");
            return Err(IsaError { message, allowed: names.join(", ") });
        };
        let used = *CHOSEN.get_or_init(|| *isa);
        if used != *isa {
            let message = format!("this process computes with {} already", used.name());
            return Err(IsaError { message, allowed: used.name().to_owned() });
        }
        Ok(used)
    }

    /// Those that this machine can run, the best last.
    #[must_use]
    pub fn available() -> &'static [Self] {
        #[cfg(target_arch = "x86_64")]
        {
            let avx2 = is_x86_feature_detected!("avx2") && is_x86_feature_detected!("fma");
            if avx2 && is_x86_feature_detected!("avx512f") {
                return &[Self::Portable, Self::Avx2, Self::Avx512];
            }
            if avx2 {
                return &[Self::Portable, Self::Avx2];
            }
        }
        #[cfg(target_arch = "aarch64")]
        {
            return &[Self::Portable, Self::Neon];
        }
        #[allow(unreachable_code)]
        &[Self::Portable]
    }

    /// Its name, for the record of a run.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Portable => "portable",
            Self::Avx2 => "avx2",
            Self::Avx512 => "avx512f",
            Self::Neon => "neon",
        }
    }
}

/// Compiles a loop once for each instruction set: the body is plain Rust which the compiler vectorises for
/// the widest registers allowed, and `f32::mul_add` becomes one instruction.
///
/// The functions take the [`Isa`] before their own arguments.
/// A body that calls other kernels names its instruction set in brackets: `fn name[isa](...)`.
#[macro_export]
macro_rules! multiversion {
    ($($(#[$meta:meta])* $vis:vis fn $name:ident$([$own:ident])?($($arg:ident: $type:ty),* $(,)?) $(-> $ret:ty)? $body:block)+) => {$(
        $(#[$meta])*
        #[allow(clippy::too_many_arguments)]
        $vis fn $name(isa: $crate::Isa, $($arg: $type),*) $(-> $ret)? {
            #[inline(always)]
            fn body(_isa: $crate::Isa, $($arg: $type),*) $(-> $ret)? { $(let $own = _isa;)? $body }
            #[cfg(target_arch = "x86_64")]
            #[target_feature(enable = "avx2,fma")]
            fn avx2($($arg: $type),*) $(-> $ret)? { body($crate::Isa::Avx2, $($arg),*) }
            #[cfg(target_arch = "x86_64")]
            #[target_feature(enable = "avx2,fma,avx512f")]
            fn avx512($($arg: $type),*) $(-> $ret)? { body($crate::Isa::Avx512, $($arg),*) }
            match isa {
                // SAFETY: `Isa::available` offers these only where the processor has the features.
                #[cfg(target_arch = "x86_64")]
                $crate::Isa::Avx2 => unsafe { avx2($($arg),*) },
                #[cfg(target_arch = "x86_64")]
                $crate::Isa::Avx512 => unsafe { avx512($($arg),*) },
                _ => body(isa, $($arg),*),
            }
        }
    )+};
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_run_is_refused_by_name() {
        let names: Vec<&str> = Isa::available().iter().map(|isa| isa.name()).collect();
        assert_eq!(names[0], "portable");
        for (name, why) in [("sse", "unknown kernels"), ("", "unknown kernels")] {
            let error = Isa::select(name).unwrap_err().to_string();
            assert!(error.contains(why) && error.contains(&names.join(", ")), "{error}");
        }
        let foreign = if cfg!(target_arch = "x86_64") { "neon" } else { "avx2" };
        assert!(Isa::select(foreign).unwrap_err().to_string().contains("cannot run"));
        // Tests share a process, which computes with the best.
        assert_eq!(Isa::select(Isa::best().name()), Ok(Isa::best()));
        if Isa::best() != Isa::Portable {
            assert!(Isa::select("portable").unwrap_err().to_string().contains("already"));
        }
    }
}
