// Turns each <figure> that cli/drawing/report_page.cpp wrote into charts with one legend.
"use strict";

const DASHES = [[], [8, 5], [2, 4], [10, 4, 2, 4]];
// In the order of cli/drawing/series_style.h: Chart.js's name, rotation, and the outline for the legend.
const MARKS = [
  ["circle", 0, "M-4 0a4 4 0 1 0 8 0a4 4 0 1 0-8 0"],
  ["rect", 0, "M-4-4h8v8h-8z"],
  ["triangle", 0, "M0-5.5L5 4H-5z"],
  ["rectRot", 0, "M0-5.5L5.5 0L0 5.5L-5.5 0z"],
  ["triangle", 180, "M0 5.5L5-4H-5z"],
];

function number(value, digits) {
  const rounded = Number.isInteger(value) && Math.abs(value) < 1e9 ? value : Number(value.toPrecision(digits));
  const size = Math.abs(rounded);
  return size >= 1e9 || (size > 0 && size < 1e-4) ? rounded.toExponential() : String(rounded);
}

function append(parent, tag, text) {
  const child = parent.appendChild(document.createElement(tag));
  child.textContent = text;
  return child;
}

function seriesOf(button) {
  const { colour, dash, mark } = button.dataset;
  const series = { button, name: button.textContent, colour, dash: DASHES[dash], mark: MARKS[mark], shown: true };
  button.insertAdjacentHTML("afterbegin", `<svg width="40" height="14" viewBox="-20 -7 40 14" aria-hidden="true">
    <path d="M-20 0H20" stroke="${colour}" stroke-width="2" stroke-dasharray="${series.dash}"/>
    <path d="${series.mark[2]}" fill="${colour}"/></svg>`.replace(/\n */g, ""));
  return series;
}

// The line of a curve, and the two edges of its band with the area between them. `state.focus` is the series that
// the pointer is on in the legend; the others fade. `state.count` series are shown.
function datasetsOf(series, points, band, state) {
  const fades = () => state.focus && state.focus !== series;
  const colour = () => series.colour + (fades() ? "26" : "ff");
  const deviations = new Map(band.map(([x, low, high]) => [x, (high - low) / 2]));
  const every = points.length <= 30 && state.count <= 3 ? 1 : Math.ceil(points.length / 10);
  const line = {
    series, isLine: true, label: series.name, order: 0,
    data: points.map(([x, y]) => ({ x, y, deviation: deviations.get(x) })),
    borderColor: colour, backgroundColor: colour, borderWidth: 2, borderDash: series.dash, borderJoinStyle: "round",
    pointStyle: series.mark[0], pointRotation: series.mark[1], pointBorderWidth: 0, pointHoverRadius: 7,
    pointRadius: points.map((_, i) => ((points.length - 1 - i) % every ? 0 : series.mark[0] === "circle" ? 3.5 : 4.5)),
  };
  const edge = (column, fill) => ({
    series, fill, order: 1, data: band.map((row) => ({ x: row[0], y: row[column] })),
    borderWidth: 0, pointRadius: 0, backgroundColor: () => series.colour + (fades() ? "08" : state.count > 5 && !state.focus ? "1a" : "30"),
  });
  return band.length ? [line, edge(1, false), edge(2, "-1")] : [line];
}

// Chart.js's own "nearest" would also find the edges of bands.
Chart.Interaction.modes.nearestOnLine = (chart, event) => {
  let nearest = [];
  let least = Infinity;
  chart.data.datasets.forEach((dataset, datasetIndex) => {
    if (!dataset.isLine || dataset.hidden) return;
    chart.getDatasetMeta(datasetIndex).data.forEach((element, index) => {
      const distance = Math.hypot(element.x - event.x, element.y - event.y);
      if (distance >= least || !chart.isPointInArea(element)) return;
      least = distance;
      nearest = [{ element, datasetIndex, index }];
    });
  });
  return nearest;
};

// Ticks at 1, 2 and 5 times the powers of ten, or at fewer of them on a long axis. None on a very short one.
function logTicks(min, max) {
  const decades = Math.log10(max / min);
  const ticks = [];
  for (let power = Math.floor(Math.log10(min)); power <= Math.log10(max); power += Math.ceil(decades / 7)) {
    for (const factor of decades > 2.5 ? [1] : [1, 2, 5]) ticks.push(Number(`${factor}e${power}`));
  }
  return decades < 0.8 || !Number.isFinite(decades) ? [] : ticks;
}

function scaleOf(title, log, fixedTicks) {
  return {
    type: log ? "logarithmic" : "linear",
    title: { display: true, text: title },
    grid: { color: "#e6e6e6", borderColor: "#777" },
    ticks: { callback: (value) => number(value, 6), maxRotation: 0, includeBounds: false, autoSkipPadding: 14 },
    afterBuildTicks(scale) {
      const wanted = fixedTicks ?? (log && scale.min > 0 && scale.max > scale.min ? logTicks(scale.min, scale.max) : []);
      const inside = wanted.filter((value) => value >= scale.min && value <= scale.max);
      if (inside.length) {
        scale.ticks = inside.map((value) => ({ value }));
      } else if (!log && scale.ticks.length > 3) {
        // Chart.js adds the end of the data as a tick, however close the one before it is.
        const gap = (index) => scale.ticks.at(index).value - scale.ticks.at(index - 1).value;
        if (gap(-1) < 0.99 * gap(-2)) scale.ticks.pop();
      }
    },
  };
}

function chartOf(canvas, allSeries, state) {
  const { x, y, curves, title } = canvas.dataset;
  const [logX, logY, sweep] = ["logX", "logY", "sweep"].map((name) => name in canvas.dataset);
  const drawable = (rows) => rows.filter((row) => !logX || row[0] > 0);
  const datasets = JSON.parse(curves).flatMap(([style, points, band]) =>
    datasetsOf(allSeries[style], drawable(points), drawable(band), state));
  const swept = sweep ? [...new Set(datasets.flatMap((set) => set.data.map((p) => p.x)))].sort((a, b) => a - b) : null;
  const label = ({ raw }) => [
    `${y}: ${number(raw.y, 4)}` + (raw.deviation === undefined ? "" : ` \u00b1 ${number(raw.deviation, 2)}`),
    `${x}: ${number(raw.x, 4)}`,
  ];
  return new Chart(canvas, {
    type: "line",
    data: { datasets },
    options: {
      animation: false,
      maintainAspectRatio: false,
      layout: { padding: { top: 6, right: 8 } },
      interaction: { mode: "nearestOnLine" },
      scales: { x: { ...scaleOf(x, logX, swept), bounds: "data", beginAtZero: !logX && !sweep }, y: scaleOf(y, logY) },
      plugins: {
        legend: { display: false },
        title: { display: Boolean(title), text: title },
        tooltip: { displayColors: false, callbacks: { title: ([item]) => item.dataset.label, label } },
      },
    },
  });
}

// A drag zooms to its rectangle; a flat or narrow one zooms along one axis only.
function zoomByDragging(chart, zoomed) {
  const { canvas } = chart;
  const place = ({ offsetX, offsetY }) => {
    const { left, right, top, bottom } = chart.chartArea;
    return { x: Math.min(Math.max(offsetX, left), right), y: Math.min(Math.max(offsetY, top), bottom) };
  };
  let start = null;
  const selection = append(canvas.parentNode, "div", "");
  selection.className = "selection";
  const cancel = () => {
    start = null;
    selection.hidden = true;
  };
  const spans = (event) => {
    const end = place(event);
    const span = (axis) => Math.abs(end[axis] - start[axis]) < 10 ? null : [start[axis], end[axis]].sort((a, b) => a - b);
    return { x: span("x"), y: span("y") };
  };
  cancel();
  canvas.addEventListener("pointercancel", cancel);
  canvas.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    start = place(event);
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!start) return;
    const { x, y } = spans(event);
    const [left, right] = x ?? [chart.chartArea.left, chart.chartArea.right];
    const [top, bottom] = y ?? [chart.chartArea.top, chart.chartArea.bottom];
    selection.hidden = !x && !y;
    selection.style.cssText = `left:${left}px;top:${top}px;width:${right - left}px;height:${bottom - top}px`;
  });
  canvas.addEventListener("pointerup", (event) => {
    if (!start) return;
    for (const [axis, span] of Object.entries(spans(event))) {
      if (!span) continue;
      const ends = span.map((pixel) => chart.scales[axis].getValueForPixel(pixel));
      chart.options.scales[axis].min = Math.min(...ends);
      chart.options.scales[axis].max = Math.max(...ends);
      zoomed();
    }
    cancel();
    chart.update();
  });
}

function setUp(figure) {
  const allSeries = [...figure.querySelectorAll(".legend button")].map(seriesOf);
  const state = { focus: null, count: allSeries.length };
  const charts = [...figure.querySelectorAll("canvas")].map((canvas) => chartOf(canvas, allSeries, state));

  const controls = document.createElement("div");
  controls.className = "controls";
  figure.querySelector(".panels").after(controls);
  const [resetZoom, showAll] = ["Reset zoom", "Show all"].map((text) => append(controls, "button", text));
  const hasBands = charts.some((chart) => chart.data.datasets.some((dataset) => !dataset.isLine));
  append(controls, "span", "Drag to zoom. Click a name to hide its curve, double-click to see it alone." +
    (hasBands ? " Bands: one standard deviation over the seeds." : ""));
  resetZoom.disabled = showAll.disabled = true;

  const show = (isShown, focus = null) => {
    state.focus = focus;
    for (const series of allSeries) {
      series.shown = isShown(series);
      series.button.setAttribute("aria-pressed", series.shown);
    }
    state.count = allSeries.filter((series) => series.shown).length;
    showAll.disabled = state.count === allSeries.length;
    for (const chart of charts) {
      for (const dataset of chart.data.datasets) dataset.hidden = !dataset.series.shown;
      chart.update();
    }
  };
  const unzoom = () => {
    for (const chart of charts) {
      for (const axis of ["x", "y"]) chart.options.scales[axis].min = chart.options.scales[axis].max = undefined;
      chart.update();
    }
    resetZoom.disabled = true;
  };

  showAll.addEventListener("click", () => show(() => true));
  resetZoom.addEventListener("click", unzoom);
  for (const series of allSeries) {
    const on = (event, action) => series.button.addEventListener(event, action);
    on("click", () => show((other) => (other === series ? !other.shown : other.shown)));
    on("dblclick", () => show((other) => other === series));
    on("pointerenter", () => show((other) => other.shown, series.shown ? series : null));
    on("pointerleave", () => show((other) => other.shown));
  }
  for (const chart of charts) {
    zoomByDragging(chart, () => (resetZoom.disabled = false));
    chart.canvas.addEventListener("dblclick", unzoom);
  }
}

Chart.defaults.color = "#333";
Chart.defaults.font.size = 13;
Chart.defaults.font.family = getComputedStyle(document.body).fontFamily;
document.querySelectorAll("figure").forEach(setUp);
