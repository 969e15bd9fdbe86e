//! Activation functions of pretrained models, alone or as the gate of a second input.

use super::{math, multiversion};
use std::f32::consts::FRAC_1_SQRT_2;

/// An activation function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activation {
    /// max(x, 0).
    Relu,
    /// The hyperbolic tangent.
    Tanh,
    /// x sigmoid(x).
    Silu,
    /// x times the normal distribution function.
    Gelu,
    /// GPT-2's approximation of GELU by tanh.
    GeluTanh,
}

/// Exponents are cut off here, since smaller results lead to subnormal numbers, which many processors are slow with.
const EXPONENT_MIN: f32 = -40.0;

#[inline(always)]
fn relu(x: f32) -> (f32, f32) {
    if x <= 0.0 { (0.0, 0.0) } else { (x, 1.0) }
}

#[inline(always)]
fn tanh(x: f32) -> (f32, f32) {
    let y = math::tanh(x);
    (y, 1.0 - y * y)
}

/// x sigmoid(u) and its derivative, given that of u.
#[inline(always)]
fn times_sigmoid(x: f32, u: f32, du: f32) -> (f32, f32) {
    let s = math::sigmoid(u.clamp(EXPONENT_MIN, -EXPONENT_MIN));
    (x * s, s + x * s * (1.0 - s) * du)
}

#[inline(always)]
fn silu(x: f32) -> (f32, f32) {
    times_sigmoid(x, x, 1.0)
}

/// Uses (1 + tanh(u)) / 2 = sigmoid(2 u).
#[inline(always)]
fn gelu_tanh(x: f32) -> (f32, f32) {
    const SQRT_8_BY_PI: f32 = 1.595_769_2;
    let square = 0.044_715 * x * x;
    times_sigmoid(x, SQRT_8_BY_PI * x * (1.0 + square), SQRT_8_BY_PI * (1.0 + 3.0 * square))
}

/// The error function is formula 7.1.26 of Abramowitz and Stegun, within 1.5e-7.
#[inline(always)]
fn gelu(x: f32) -> (f32, f32) {
    const DENSITY_AT_0: f32 = 0.398_942_3;
    let t = 1.0 / x.abs().mul_add(0.327_591_1 * FRAC_1_SQRT_2, 1.0);
    let p = t.mul_add(1.061_405_4, -1.453_152_1).mul_add(t, 1.421_413_8);
    let p = p.mul_add(t, -0.284_496_72).mul_add(t, 0.254_829_6);
    let bell = math::exp((-0.5 * x * x).clamp(EXPONENT_MIN, 0.0));
    let tail = 0.5 * p * t * bell;
    let below = if x < 0.0 { tail } else { 1.0 - tail };
    (x * below, below + x * bell * DENSITY_AT_0)
}

/// Repeats a loop for each function, which returns its value and derivative, so that each copy is vectorised.
macro_rules! with_function {
    ($kind:expr, $f:ident, $body:block) => {
        match $kind {
            Activation::Relu => {
                let $f = relu;
                $body
            }
            Activation::Tanh => {
                let $f = tanh;
                $body
            }
            Activation::Silu => {
                let $f = silu;
                $body
            }
            Activation::Gelu => {
                let $f = gelu;
                $body
            }
            Activation::GeluTanh => {
                let $f = gelu_tanh;
                $body
            }
        }
    };
}

multiversion! {
    /// y = f(x).
    pub fn activate(kind: Activation, x: &[f32], y: &mut [f32]) {
        with_function!(kind, f, {
            for (y, x) in y.iter_mut().zip(x) {
                *y = f(*x).0;
            }
        });
    }

    /// dx = dy f'(x).
    pub fn activate_backward(kind: Activation, x: &[f32], dy: &[f32], dx: &mut [f32]) {
        with_function!(kind, f, {
            for ((dx, x), dy) in dx.iter_mut().zip(x).zip(dy) {
                *dx = dy * f(*x).1;
            }
        });
    }

    /// y = silu(gate) x.
    pub fn swiglu(gate: &[f32], x: &[f32], y: &mut [f32]) {
        for ((y, gate), x) in y.iter_mut().zip(gate).zip(x) {
            *y = silu(*gate).0 * x;
        }
    }

    /// The gradients of both inputs of [`swiglu`].
    pub fn swiglu_backward(gate: &[f32], x: &[f32], dy: &[f32], dgate: &mut [f32], dx: &mut [f32]) {
        for ((((dgate, dx), gate), x), dy) in dgate.iter_mut().zip(dx).zip(gate).zip(x).zip(dy) {
            let (value, slope) = silu(*gate);
            (*dgate, *dx) = (dy * x * slope, dy * value);
        }
    }
}
