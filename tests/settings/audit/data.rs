//! The files that the audit's scenarios name: a table, photos and notes, once centrally and once at each site.

use crate::sites::write;
use hcddl::domain::Stream;
use std::path::Path;

const KINDS: [&str; 3] = ["cat", "dog", "fox"];
/// The samples of each input of `predict`.
pub const NEW_SAMPLES: usize = 24;

/// Numbers, gaps, a category, a boolean and a date. Each pet has three rows.
fn table(rows: usize, stream: &mut Stream) -> String {
    let mut text = "pet,vet,mass,tail,age,coat,tame,seen,kind\n".to_owned();
    for row in 0..rows {
        let kind = row % KINDS.len();
        let (mass, tail) = (5.0 + 5.0 * kind as f64 + 2.0 * stream.normal(), 20.0 + stream.normal());
        let age = if row % 7 == 3 { String::new() } else { stream.below(15).to_string() };
        let (coat, tame) = (["long", "short"][stream.below(2) as usize], mass < 10.0);
        let seen = format!("2024-{:02}-{:02}", 1 + stream.below(12), 1 + stream.below(28));
        text += &format!(
            "p{},v{},{mass:.2},{tail:.2},{age},{coat},{tame},{seen},{}\n",
            row / 3,
            row / 3 % 6,
            KINDS[kind]
        );
    }
    text
}

/// Records of 8 to 16 words, some of them equal. Each pet has two.
fn notes(records: usize, stream: &mut Stream) -> String {
    let record = |index| {
        let text =
            format!("a {} sees the ", KINDS[stream.below(3) as usize]).repeat(2 + stream.below(3) as usize);
        format!("{}\n", serde_json::json!({"pet": index / 2, "text": text}))
    };
    (0..records).map(record).collect()
}

fn write_site(folder: &Path, rows: usize, photos: usize, stream: &mut Stream) {
    write(&folder.join("train.csv"), table(rows, stream));
    write(&folder.join("test.csv"), table(rows / 4, stream));
    write(&folder.join("notes.jsonl"), notes(rows / 2, stream));
    write(&folder.join("asked.json"), super::text::records());
    for (channel, kind) in KINDS.iter().enumerate() {
        let folder = folder.join("photos").join(kind);
        std::fs::create_dir_all(&folder).unwrap();
        for index in 0..photos {
            let mut colour = [(); 3].map(|()| stream.below(150) as u8);
            colour[channel] += 100;
            image::RgbImage::from_pixel(2, 2, image::Rgb(colour))
                .save(folder.join(format!("{index}.png")))
                .unwrap();
        }
    }
}

pub fn write_all(folder: &Path, stream: &mut Stream) {
    write_site(folder, 180, NEW_SAMPLES, stream);
    crate::finetune::write_model(&folder.join("base"), hcddl_pretrained::Family::Llama);
    for site in 0..6 {
        write_site(&folder.join(format!("sites/site{site}")), 36 + 6 * site, 7 + site % 2, stream);
    }
    let new = table(NEW_SAMPLES, stream);
    write(&folder.join("site-new.csv"), new.replace('\n', ",site1\n").replacen("site1", "home", 1));
    write(&folder.join("new.csv"), new);
    write(&folder.join("digit.csv"), (["8"; 64].join(",") + "\n").repeat(NEW_SAMPLES));
}
