// Draws the samples of the last minutes as a line chart.

import {h} from "./dom.js";
import {clock} from "./format.js";

/** @import {Charts} from "./api.js" */

/**
 * @typedef {{key: string, color: string, label?: string}} Series
 * @typedef {{title: string, series: Series[], format: (value: number) => string, ifEmpty?: string}} Chart
 */

const WIDTH = 300;
const HEIGHT = 100;
const STEP_MS = 10000; // in which the time axis of a new node grows

/** Returns the smallest of 1, 2, 3, 5, 10, 20, ... that is at least `value`. @param {number} value */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return power * ([1, 2, 3, 5].find((factor) => factor * power >= value) ?? 10);
}

/**
 * Splits a series where values or samples are missing, so that no line crosses a gap.
 * @param {Charts} data @param {string} key
 */
function runsOf({samples, interval_ms}, key) {
  /** @type {{time: number, value: number}[][]} */
  const runs = [];
  let previous = -Infinity;
  for (const sample of samples) {
    const value = sample[key];
    if (value === null) continue;
    if (sample.timestamp - previous > 1.9 * interval_ms) runs.push([]);
    runs[runs.length - 1].push({time: sample.timestamp, value});
    previous = sample.timestamp;
  }
  return runs;
}

/** @param {Chart} chart @param {Charts} data @param {number} top @param {number} spanMs */
function plot({title, series, format}, data, top, spanMs) {
  const end = data.samples[data.samples.length - 1].timestamp;
  const x = (/** @type {number} */ time) => Math.max(0, WIDTH * (1 - (end - time) / spanMs)).toFixed(1);
  const lines = series.flatMap(({key, color}) => runsOf(data, key).flatMap((run) => {
    const line = "M" + run.map(({time, value}) => `${x(time)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`).join("L") + "h0";
    return [
      h("path", {class: `area ${color}`, d: `${line}V${HEIGHT}H${x(run[0].time)}Z`}),
      h("path", {class: `line ${color}`, d: line}),
    ];
  }));
  const tooltips = data.samples.map((sample) => {
    const values = series.map(({key, label = title}) => `${label}: ${sample[key] === null ? "none" : format(sample[key])}`);
    return h("rect", {x: x(sample.timestamp - data.interval_ms / 2), width: WIDTH * data.interval_ms / spanMs, height: HEIGHT},
      h("title", {}, [clock(sample.timestamp), ...values].join("\n")));
  });
  return h("svg",
    {"class": "plot", "viewBox": `0 0 ${WIDTH} ${HEIGHT}`, "preserveAspectRatio": "none", "role": "img", "aria-label": title},
    h("path", {class: "grid", d: [0, HEIGHT / 2, HEIGHT].map((y) => `M0 ${y}H${WIDTH}`).join("")}), lines, tooltips);
}

/** @param {Chart} chart @param {Charts} data */
export function lineChart(chart, data) {
  const {title, series, format, ifEmpty = "Collecting samples …"} = chart;
  const values = data.samples.flatMap((sample) => series.flatMap(({key}) => sample[key] ?? []));
  if (values.length === 0) return h("figure", {}, h("figcaption", {}, h("h2", {}, title)), h("p", {}, ifEmpty));
  const last = data.samples[data.samples.length - 1];
  const knownMs = Math.ceil((last.timestamp - data.samples[0].timestamp + 1) / STEP_MS) * STEP_MS;
  const spanMs = Math.min(knownMs, data.span_ms);
  const top = roundUp(Math.max(...values));
  const latest = series.map(({key, label, color}) => h("span", {class: "whole"},
    label && [h("span", {class: `key ${color}`}, label), " "], h("b", {}, last[key] === null ? "–" : format(last[key]))));
  return h("figure", {},
    h("figcaption", {}, h("h2", {}, title), h("div", {class: "latest"}, latest)),
    h("div", {class: "axis"}, format(top)),
    plot(chart, data, top, spanMs),
    h("div", {class: "axis"}, h("span", {}, clock(last.timestamp - spanMs)), h("span", {}, clock(last.timestamp))));
}
