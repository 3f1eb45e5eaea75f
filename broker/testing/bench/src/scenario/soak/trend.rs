//! Is a series flat?

/// The median of the slopes between all pairs of points that lie whole periods apart, within `tolerance` (seasonal Theil–Sen): up to
/// 29 % of the points may be anything, and what repeats with the period does not count. 0 when there is no such pair.
pub(super) fn slope(points: &[(f64, f64)], period: f64, tolerance: f64) -> f64 {
    let is_in_phase =
        |distance: f64| distance > tolerance && (distance + tolerance) % period <= 2.0 * tolerance;
    let mut slopes: Vec<f64> = points
        .iter()
        .enumerate()
        .flat_map(|(i, a)| points[i + 1..].iter().map(move |b| (b.0 - a.0, b.1 - a.1)))
        .filter(|(distance, _)| is_in_phase(*distance))
        .map(|(distance, rise)| rise / distance)
        .filter(|slope| slope.is_finite())
        .collect();
    middle(&mut slopes)
}

/// The median of the points' heights; 0 when there is none.
pub(super) fn median(points: &[(f64, f64)]) -> f64 {
    middle(&mut points.iter().map(|point| point.1).collect::<Vec<f64>>())
}

fn middle(values: &mut [f64]) -> f64 {
    if values.is_empty() {
        return 0.0;
    }
    let at = values.len() / 2;
    *values.select_nth_unstable_by(at, f64::total_cmp).1
}

#[cfg(test)]
mod tests {
    use super::median;

    fn slope(points: &[(f64, f64)]) -> f64 {
        super::slope(points, 30.0, 0.5)
    }

    #[test]
    fn what_repeats_with_the_period_has_no_slope() {
        let points: Vec<(f64, f64)> = (0..90).map(|x| (f64::from(x), f64::from(x % 30 * 1_000))).collect();
        assert_eq!(slope(&points), 0.0);
    }

    #[test]
    fn a_line_has_its_slope_whatever_a_few_points_do() {
        let mut points: Vec<(f64, f64)> =
            (0..100).map(|x| (f64::from(x), 3.0 + 0.5 * f64::from(x))).collect();
        for point in points.iter_mut().step_by(5) {
            point.1 = 1e6;
        }
        assert!((slope(&points) - 0.5).abs() < 1e-9, "{}", slope(&points));
    }

    #[test]
    fn a_sawtooth_is_flat_and_a_climbing_one_is_not() {
        let saw = |climb: f64| -> Vec<(f64, f64)> {
            (0..600).map(|x| (f64::from(x), f64::from(x % 41) + climb * f64::from(x))).collect()
        };
        assert!(slope(&saw(0.0)).abs() < 0.01, "{}", slope(&saw(0.0)));
        assert!((slope(&saw(0.1)) - 0.1).abs() < 0.01, "{}", slope(&saw(0.1)));
    }

    #[test]
    fn too_few_points_have_no_slope() {
        assert_eq!((slope(&[]), slope(&[(1.0, 5.0)]), median(&[])), (0.0, 0.0, 0.0));
        assert_eq!(median(&[(0.0, 1.0), (1.0, 9.0), (2.0, 5.0)]), 5.0);
    }
}
