//! DiNNO's density problem (J. Yu, J. Vincent, M. Schwager, DiNNO: Distributed Neural Network Optimization for
//! Multi-Robot Collaborative Learning, 2022): robots drive through a building and learn, from lidar scans, where
//! walls are. A sample is a place (x, y), in pixels from the middle of the plan, and its density.

mod route;
mod scan;
mod spline;

use super::files::{directory, entries, first_of, open, wrong};
use super::readers::{NpyHead, Readers};
use super::{BuildData, DataContext, DataSet, Features, Labels, Order, Owners, Samples};
use crate::shape::{DataShape, Input, Output};
use hcddl_domain::{Choice, OptionError, Row, Stream, options};
use route::Ground;
pub use scan::Place;
use scan::{Lidar, WALL};
use serde::Deserialize;
use spline::{POINTS_MIN, Surface, interpolate};
use std::io::Read;
use std::path::{Path, PathBuf};

const FOLDER: &str = "dinno_floorplan";
/// Most samples in memory; 16 bytes each.
const SAMPLES_MAX: usize = 200_000_000;

/// Its row.
pub fn row() -> Row<BuildData> {
    Row {
        name: "lidar",
        summary: "lidar scans from robots in a floor plan, to predict density from position; a PNG with waypoints (.npy) or planned paths",
        example: "{name: lidar, image: floor_img_32.png, paths: tight_paths, online: true, window: 800, \
                  beams: 20, beam_samples: 25, beam_length: 0.2, collision_samples: 50, fine_samples: 3, \
                  sample_power: 1.0, border: 30, spline_resolution: 30, round_density: true, \
                  validation_scans: 500, robots: 0, stops: 12, scans: 2400, clearance: 0.005}",
        positional: &[],
        options: options::<Options>,
        build: |choice, _, context| load(&choice.options()?, context),
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// The floor plan, a PNG in the folder `dinno_floorplan`, below the data directory, or anywhere: free is black, walls are
    /// white.
    image: PathBuf,
    /// Folder in it with a file of waypoints for each robot: n x 2 numbers from -1 to 1.
    paths: PathBuf,
    /// Robots see the scans of a window of their trajectory, which moves on by one scan each epoch.
    online: bool,
    /// Number of scans in the window of `online`.
    window: usize,
    /// Beams of a scan.
    beams: usize,
    /// Samples along each beam.
    beam_samples: usize,
    /// Length of a beam, as a share of the plan's longer side.
    beam_length: f64,
    /// Points along a beam that are tested for a wall.
    collision_samples: usize,
    /// Additional points tested between the last free point and the wall.
    fine_samples: usize,
    /// Samples lie at t^power of the way to the wall.
    sample_power: f64,
    /// Pixels around the plan that are made walls.
    border: usize,
    /// Scans between two waypoints.
    spline_resolution: usize,
    /// Densities are rounded to 0 or 1.
    round_density: bool,
    /// Scans at random free places that make the test set.
    validation_scans: usize,
    /// Number of robots whose paths are planned instead of read from `paths`; 0 for none.
    robots: usize,
    /// Random stops on a planned path.
    stops: usize,
    /// Instead of random stops: for each robot its stops, `[x, y]` from -1 to 1.
    waypoints: Vec<Vec<Place>>,
    /// Scans along a planned path, at equal distances.
    scans: usize,
    /// Minimum distance of planned paths from walls, as a fraction of the floor plan's longer side.
    clearance: f64,
}

/// As in the configuration of the paper's experiment.
impl Default for Options {
    fn default() -> Self {
        Self {
            image: "floor_img_32.png".into(),
            paths: "tight_paths".into(),
            online: true,
            window: 800,
            beams: 20,
            beam_samples: 25,
            beam_length: 0.2,
            collision_samples: 50,
            fine_samples: 3,
            sample_power: 1.0,
            border: 30,
            spline_resolution: 30,
            round_density: true,
            validation_scans: 500,
            robots: 0,
            stops: 12,
            waypoints: Vec::new(),
            scans: 2400,
            clearance: 0.005,
        }
    }
}

impl Options {
    fn check(&self) -> Result<(), OptionError> {
        for (key, value, least) in [
            ("window", self.window, 1),
            ("beams", self.beams, 1),
            ("beam_samples", self.beam_samples, 1),
            ("collision_samples", self.collision_samples, 2),
            ("fine_samples", self.fine_samples, 1),
            ("spline_resolution", self.spline_resolution, 1),
            ("validation_scans", self.validation_scans, 1),
            ("robots", self.robots, 0),
            ("stops", self.stops, 2),
            ("scans", self.scans, 2),
        ] {
            let allowed = format!("{least} to 1000000");
            OptionError::check((least..=1_000_000).contains(&value), key, value, &allowed)?;
        }
        let clearance = self.clearance;
        OptionError::check((0.0..0.5).contains(&clearance), "clearance", clearance, "0 to below 0.5")?;
        let length = self.beam_length;
        OptionError::check(length > 0.0 && length <= 1.0, "beam_length", length, "above 0, up to 1")?;
        let power = self.sample_power;
        OptionError::check(power > 0.0 && power <= 100.0, "sample_power", power, "above 0, up to 100")
    }
}

fn load(options: &Options, context: &DataContext) -> Result<DataSet, OptionError> {
    let (lidar, ways) = site(options, context)?;
    let scan = options.beams * options.beam_samples;
    let mut train = Scans::default();
    let mut owners = Owners::default();
    for (robot, Way { name, path, places }) in ways.into_iter().enumerate() {
        if (owners.of.len() / scan + places.len()).saturating_mul(scan) > SAMPLES_MAX {
            let message = format!("{scan} samples of each scan do not fit into memory");
            return Err(OptionError::new("beam_samples", message, format!("at most {SAMPLES_MAX} in all")));
        }
        for place in places {
            if !train.add(&lidar, place) {
                let message = format!("leads into a wall at {:.1}, {:.1}", place[0], place[1]);
                return Err(wrong(&path, &message, "a path through free space of this plan"));
            }
        }
        owners.of.resize(train.densities.len(), robot as u32);
        owners.names.push(name);
    }
    let test = random_scans(&lidar, options, context.seed)?;
    let shape = DataShape {
        input: Input::Values { channels: 1, height: 1, width: 2 },
        sequence: false,
        output: Output::Probabilities(1),
    };
    let window = Order::Windows { len: options.window * scan, step: scan };
    let order = if options.online { window } else { Order::Shuffled };
    Ok(DataSet { order, ..DataSet::new(shape, train.samples().owned_by(owners), test.samples()) })
}

/// The way of a robot: where it scans.
struct Way {
    name: String,
    /// The file that it came from, for errors.
    path: PathBuf,
    places: Vec<Place>,
}

/// The plan and the robots' ways through it.
fn site(options: &Options, context: &DataContext) -> Result<(Lidar, Vec<Way>), OptionError> {
    options.check()?;
    let base = directory("lidar", context)?;
    let folder = base.join(FOLDER);
    let anywhere = |path: &Path| vec![folder.join(path), base.join(path), path.to_owned()];
    let mut images = anywhere(&options.image);
    // The name that the plan of the paper's experiments has at its authors.
    images.extend((options.image == Options::default().image).then(|| base.join("floor_img.png")));
    let image = first_of("lidar", images, Path::is_file, "file")?;
    let (lidar, plan) = lidar(options, &image)?;
    if options.robots > 0 || !options.waypoints.is_empty() {
        let ways = planned(options, &lidar, &plan, &image, context.seed)?;
        return Ok((lidar, ways));
    }
    let paths = first_of("lidar", anywhere(&options.paths), Path::is_dir, "folder")?;
    let mut files = entries(&paths)?;
    files.retain(|path| path.extension().is_some_and(|e| e == "npy"));
    if files.is_empty() {
        return Err(wrong(
            &paths,
            "holds no waypoints",
            "a .npy file for each robot, or `robots` for planned paths",
        ));
    }
    let way = |path: PathBuf| {
        let places = trajectory(&path, options.spline_resolution, &lidar)?;
        Ok(Way { name: path.file_stem().unwrap_or_default().to_string_lossy().into_owned(), path, places })
    };
    let ways: Result<Vec<Way>, OptionError> = files.into_iter().map(way).collect();
    Ok((lidar, ways?))
}

/// Plans the ways of all robots.
fn planned(
    options: &Options,
    lidar: &Lidar,
    plan: &[f64],
    image: &Path,
    seed: u64,
) -> Result<Vec<Way>, OptionError> {
    let (width, height) = (lidar.plan.width, lidar.plan.height);
    let ground = Ground::new(plan, width, options.clearance * width.max(height) as f64);
    let halls = ground.halls();
    if halls.len() < 2 {
        return Err(wrong(
            image,
            "has too little free space for robots",
            "black where robots can be, or a smaller `clearance`",
        ));
    }
    let written = options.waypoints.len();
    let count = if written > 0 { written } else { options.robots };
    let fits = options.robots == 0 || options.robots == count;
    OptionError::check(fits, "robots", options.robots, &format!("{written}, the number of waypoint lists"))?;
    let mut ways = Vec::new();
    for robot in 0..count {
        let stops: Vec<usize> = match options.waypoints.get(robot) {
            None => ground.stops(&halls, options.stops, &mut Stream::new(seed, "lidar", 1, robot as u64)),
            Some(places) => {
                let stop = |(i, place): (usize, &Place)| {
                    let pixel =
                        [(place[0] + 1.0) * 0.5 * width as f64, (place[1] + 1.0) * 0.5 * height as f64];
                    let inside = place.iter().all(|v| (-1.0..=1.0).contains(v));
                    ground.nearest(&halls, pixel).filter(|_| inside).ok_or_else(|| {
                        let message = format!("no robot can get to {}, {}", place[0], place[1]);
                        OptionError::new(
                            &format!("waypoints.{robot}.{i}"),
                            message,
                            "free positions, [x, y] from -1 to 1",
                        )
                    })
                };
                places.iter().enumerate().map(stop).collect::<Result<_, _>>()?
            }
        };
        OptionError::check(
            stops.len() >= 2,
            &format!("waypoints.{robot}"),
            stops.len(),
            "2 positions or more",
        )?;
        let places = ground.route(&stops, options.scans, lidar).expect("halls are connected");
        ways.push(Way { name: (robot + 1).to_string(), path: image.to_owned(), places });
    }
    Ok(ways)
}

/// What a data set of this kind shows: the building, and where its robots drive.
#[derive(Clone, Debug)]
pub struct Site {
    /// Places of a grid over the plan, row by row: x and y, as models see them.
    pub grid: Vec<f32>,
    /// Densities there.
    pub densities: Vec<f32>,
    /// Places in a row of the grid.
    pub columns: usize,
    /// Each robot's name and the places of its scans.
    pub ways: Vec<(String, Vec<Place>)>,
    /// Scans that a robot sees at a time; all of them unless the data are online.
    pub window: usize,
    /// Samples of a scan.
    pub scan: usize,
}

/// Reads the site of `data: {name: lidar, ..}`, with a grid whose longer side has about `side` places.
///
/// # Errors
/// As building the data set.
pub fn look(choice: &Choice, context: &DataContext, side: usize) -> Result<Site, OptionError> {
    let options: Options = choice.options()?;
    let (lidar, ways) = site(&options, context)?;
    let (width, height) = (lidar.plan.width, lidar.plan.height);
    let step = (width.max(height) / side.max(1)).max(1);
    let pixels = (0..height).step_by(step).flat_map(|y| (0..width).step_by(step).map(move |x| (x, y)));
    let places: Vec<Place> = pixels.map(|(x, y)| lidar.pixel(x, y)).collect();
    Ok(Site {
        grid: places.iter().flat_map(|place| place.map(|v| v as f32)).collect(),
        densities: places.iter().map(|place| lidar.density(*place).clamp(0.0, 1.0) as f32).collect(),
        columns: width.div_ceil(step),
        window: if options.online { options.window } else { usize::MAX },
        scan: options.beams * options.beam_samples,
        ways: ways.into_iter().map(|way| (way.name, way.places)).collect(),
    })
}

/// The scanner, and the densities of the plan's pixels.
fn lidar(options: &Options, path: &Path) -> Result<(Lidar, Vec<f64>), OptionError> {
    let image = (Readers::of("images", path)?.floor_plan)(path)?;
    let (size, mut pixels) = (image.size(), Vec::new());
    image.append(size, true, &mut pixels);
    let [width, height] = size.map(|side| side as usize);
    let shorter = width.min(height);
    if shorter < POINTS_MIN {
        return Err(wrong(path, &format!("has {width}x{height} pixels"), "4x4 or more"));
    }
    let allowed = format!("less than half of the shorter side, {shorter} pixels");
    OptionError::check(2 * options.border < shorter, "border", options.border, &allowed)?;
    let mut plan: Vec<f64> = pixels.into_iter().map(|pixel| f64::from(pixel) / 255.0).collect();
    for (i, density) in plan.iter_mut().enumerate() {
        let (x, y) = (i % width, i / width);
        if x.min(y).min(width - 1 - x).min(height - 1 - y) < options.border {
            *density = 1.0;
        }
    }
    let lidar = Lidar {
        plan: Surface::new(&plan, width),
        beams: options.beams,
        length: options.beam_length * width.max(height) as f64,
        samples: options.beam_samples,
        coarse: options.collision_samples,
        fine: options.fine_samples,
        power: options.sample_power,
        round: options.round_density,
    };
    Ok((lidar, plan))
}

/// Where a robot scans: on the cubic spline through its waypoints, `resolution` times for each but the first.
fn trajectory(path: &Path, resolution: usize, lidar: &Lidar) -> Result<Vec<Place>, OptionError> {
    let bad = |message: String| wrong(path, &message, "a NumPy array of n x 2 numbers (f8), n at least 4");
    let mut file = open(path)?;
    let read_head = Readers::of("NumPy arrays", path)?.npy_head;
    let NpyHead { kind, fortran, shape } =
        read_head(&mut file).map_err(|e| bad(format!("cannot be read: {e}")))?;
    let many = POINTS_MIN..100_000;
    if shape.len() != 2 || shape[1] != 2 || !many.contains(&shape[0]) || fortran || kind != "<f8" {
        return Err(bad(format!("holds an array of shape {shape:?} and kind `{kind}`")));
    }
    let mut numbers = vec![0; shape[0] * 2 * 8];
    file.read_exact(&mut numbers).map_err(|e| bad(format!("cannot be read: {e}")))?;
    let number = |eight: &[u8]| f64::from_le_bytes(eight.try_into().expect("eight bytes"));
    let values: Vec<f64> = numbers.chunks_exact(8).map(number).collect();
    if let Some(value) = values.iter().find(|value| !(-1.0..=1.0).contains(*value)) {
        return Err(bad(format!("holds {value}, which lies outside of the plan")));
    }
    let count = resolution * (shape[0] - 1);
    let along = |axis: usize, len: usize| {
        let points: Vec<f64> = values.iter().skip(axis).step_by(2).copied().collect();
        interpolate(&points, count).into_iter().map(move |v| v * (len as f64 * 0.5))
    };
    Ok(along(0, lidar.plan.width).zip(along(1, lidar.plan.height)).map(|(x, y)| [x, y]).collect())
}

/// Scans from the centres of random free pixels.
fn random_scans(lidar: &Lidar, options: &Options, seed: u64) -> Result<Scans, OptionError> {
    let count = options.validation_scans;
    let mut stream = Stream::new(seed, "lidar", 0, 0);
    let mut scans = Scans::default();
    let mut found = 0;
    for _ in 0..1000 * count {
        let (x, y) = (stream.below(lidar.plan.width as u64), stream.below(lidar.plan.height as u64));
        let place = lidar.pixel(x as usize, y as usize);
        if lidar.density(place) < WALL {
            found += usize::from(scans.add(lidar, place));
        }
        if found == count {
            return Ok(scans);
        }
    }
    Err(wrong(&options.image, "has too little free space", "black where robots can be"))
}

/// Places and densities that were seen.
#[derive(Default)]
struct Scans {
    places: Vec<f32>,
    densities: Vec<f32>,
}

impl Scans {
    fn add(&mut self, lidar: &Lidar, from: Place) -> bool {
        lidar.scan(from, |place, density| {
            self.places.extend(place.map(|v| v as f32));
            self.densities.push(density as f32);
        })
    }

    fn samples(mut self) -> Samples {
        self.places.shrink_to_fit();
        self.densities.shrink_to_fit();
        Samples::new(Features::Floats(self.places), Labels::Values { values: self.densities, len: 1 }, 2)
    }
}
