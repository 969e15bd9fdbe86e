//! Tables as Markdown and as LaTeX, in which users' labels stay text.

use crate::page::Table;
use std::ops::Range;

/// The characters that LaTeX has only in formulas, each before its command.
const SYMBOLS: &str = r"α\alpha β\beta γ\gamma δ\delta ε\varepsilon ϵ\epsilon ζ\zeta η\eta θ\theta ι\iota κ\kappa λ\lambda μ\mu µ\mu
    ν\nu ξ\xi οo π\pi ρ\rho σ\sigma ς\varsigma τ\tau υ\upsilon φ\varphi ϕ\phi χ\chi ψ\psi ω\omega Γ\Gamma Δ\Delta Θ\Theta Λ\Lambda Ξ\Xi
    Π\Pi Σ\Sigma Υ\Upsilon Φ\Phi Ψ\Psi Ω\Omega ≥\geq ≤\leq ≈\approx ≠\neq ∞\infty ±\pm ×\times ÷\div ·\cdot −- →\to ←\gets ∇\nabla ∈\in
    √\surd ℓ\ell °^\circ ⁰^0 ¹^1 ²^2 ³^3 ⁴^4 ⁵^5 ⁶^6 ⁷^7 ⁸^8 ⁹^9 ⁻^- ₀_0 ₁_1 ₂_2 ₃_3 ₄_4 ₅_5 ₆_6 ₇_7 ₈_8 ₉_9 << >> ||";
/// The Latin letters that the default font encoding lacks.
const RARE_LETTERS: &str = "ÐÞðþĄąĐđĘęĦħĮįĸĿŀŉŊŋŦŧŲųſ";

/// The cells in the columns `figures` are ours, and keep their brackets readable.
pub(super) fn markdown(Table { header, rows, words, .. }: &Table, figures: Range<usize>) -> String {
    let line = |cells: &Vec<String>, figures: &Range<usize>| {
        let cell = |(column, text): (usize, &String)| {
            if figures.contains(&column) { text.clone() } else { markdown_text(text) }
        };
        format!("| {} |\n", cells.iter().enumerate().map(cell).collect::<Vec<_>>().join(" | "))
    };
    let rule = format!("|{}{}\n", "---|".repeat(*words), "--:|".repeat(header.len() - words));
    [line(header, &(0..0)), rule].into_iter().chain(rows.iter().map(|row| line(row, &figures))).collect()
}

pub(super) fn latex(Table { header, rows, words, .. }: &Table) -> String {
    let line = |cells: &Vec<String>| {
        let text = cells.iter().map(|cell| latex_text(cell)).collect::<Vec<_>>().join(" & ");
        // The `\\` before would take these as its arguments.
        format!("{}{text} \\\\\n", if text.starts_with(['[', '*']) { "{}" } else { "" })
    };
    let columns = "l".repeat(*words) + &"r".repeat(header.len() - words);
    let body: String = rows.iter().map(line).collect();
    format!(
        "\\begin{{tabular}}{{{columns}}}\n\\hline\n{}\\hline\n{body}\\hline\n\\end{{tabular}}\n",
        line(header)
    )
}

pub(super) fn markdown_text(text: &str) -> String {
    let escape = |c: char| match c {
        '<' => "&lt;".to_owned(),
        '&' => "&amp;".to_owned(),
        '\\' | '|' | '*' | '_' | '`' | '[' | ']' | '~' | '$' => format!("\\{c}"),
        c if c.is_control() => " ".to_owned(),
        c => c.to_string(),
    };
    text.chars().map(escape).collect()
}

pub(super) fn latex_text(text: &str) -> String {
    let escape = |c: char| match c {
        '&' | '%' | '$' | '#' | '_' | '{' | '}' => format!("\\{c}"),
        '\\' => r"\textbackslash{}".to_owned(),
        '~' => r"\textasciitilde{}".to_owned(),
        '^' => r"\textasciicircum{}".to_owned(),
        '–' => "--".to_owned(),
        '\u{202f}' => r"\,".to_owned(),
        c if c.is_control() || c.is_whitespace() => " ".to_owned(),
        c => match SYMBOLS.split_whitespace().find_map(|entry| entry.strip_prefix(c)) {
            Some(command) => format!("${command}$"),
            None if c.is_ascii()
                || "—‘’“”…".contains(c)
                || ('À'..='ſ').contains(&c) && !RARE_LETTERS.contains(c) =>
            {
                c.to_string()
            }
            // pdfTeX would stop at it, and the engines that know Unicode have `\Umathchar`.
            None => format!(r"{{\ifx\Umathchar\undefined[U+{:04X}]\else{{}}{c}\fi}}", u32::from(c)),
        },
    };
    text.chars().map(escape).collect()
}
