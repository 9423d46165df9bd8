#include "tests/bench/compare/report/plots.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"

namespace lockd::compare {
namespace {

constexpr double kWidth = 520;
constexpr double kLineHeight = 19;
constexpr int kColours = 10;

// Maps values in [min, max] to coordinates in [from, to].
struct Axis {
  double min;
  double max;
  double from;
  double to;

  [[nodiscard]] double Linear(double value) const {
    return from + (to - from) * (std::max(value, min) - min) / (max - min);
  }
  [[nodiscard]] double Logarithmic(double value) const {
    return from + (to - from) * std::log(std::max(value, min) / min) / std::log(max / min);
  }
};

class Drawing {
 public:
  explicit Drawing(const std::vector<std::string>& targets) : targets_(targets) {}

  // Until End, marks have the colour of this target.
  void Begin(const std::string& target) {
    absl::StrAppendFormat(&svg_, R"(<g class="c%d"><title>%s</title>)",
                          (absl::c_find(targets_, target) - targets_.begin()) % kColours,
                          Escaped(target));
  }
  void End() { svg_ += "</g>\n"; }

  void Text(double x, double y, absl::string_view anchor, absl::string_view text) {
    absl::StrAppendFormat(&svg_, R"(<text x="%.1f" y="%.1f" text-anchor="%s">%s</text>)", x, y + 4,
                          anchor, Escaped(text));
  }
  void Line(absl::string_view style, double x1, double y1, double x2, double y2) {
    absl::StrAppendFormat(&svg_, R"(<path class="%s" d="M%.1f %.1fL%.1f %.1f"/>)", style, x1, y1,
                          x2, y2);
  }
  void Dot(double x, double y) {
    absl::StrAppendFormat(&svg_, R"(<circle cx="%.1f" cy="%.1f" r="3.5"/>)", x, y);
  }
  void Bar(const Axis& x, double y, const Spread& value) {
    Line("bar", x.from, y, x.Linear(value.median), y);
    Line("range", x.Linear(value.min), y, x.Linear(value.max), y);
    Text(x.Linear(value.max) + 6, y, "start", FormatNumber(value.median));
  }

  [[nodiscard]] const std::string& marks() const { return svg_; }
  [[nodiscard]] std::string Finish(const Chart& chart, double height) const {
    return absl::StrFormat(R"(<svg viewBox="0 0 %.0f %.0f" role="img" aria-label="%s">%s</svg>)",
                           kWidth, height, Escaped(chart.title), svg_);
  }

 private:
  const std::vector<std::string>& targets_;
  std::string svg_;
};

// Returns the minimum and maximum of the positive values.
Spread RangeOf(const Chart& chart) {
  Spread range{.min = std::numeric_limits<double>::max()};
  for (const Series& series : chart.series) {
    for (const std::optional<Spread>& value : series.values) {
      if (!value.has_value()) continue;
      if (value->min > 0) range.min = std::min(range.min, value->min);
      range.max = std::max(range.max, value->max);
    }
  }
  if (range.max == 0) range.max = 1;
  range.min = std::min(range.min, range.max);
  return range;
}

std::string Bars(const Chart& chart, Drawing drawing) {
  const Axis x{0, RangeOf(chart).max, 130, kWidth - 70};
  double y = -kLineHeight / 2;
  for (size_t i = 0; i < chart.loads.size(); ++i) {
    drawing.Text(x.from, y += kLineHeight, "start", FormatLoad(chart, chart.loads[i]));
    for (const auto& [target, values] : chart.series) {
      if (!values[i].has_value()) continue;
      y += kLineHeight;
      drawing.Begin(target);
      drawing.Text(x.from - 8, y, "end", target);
      drawing.Bar(x, y, *values[i]);
      drawing.End();
    }
    y += kLineHeight / 2;
  }
  return drawing.Finish(chart, y + kLineHeight / 2);
}

std::string Lines(const Chart& chart, Drawing drawing) {
  const Spread range = RangeOf(chart);
  const int lowest = static_cast<int>(std::floor(std::log10(range.min)));
  const int highest = static_cast<int>(std::floor(std::log10(range.max))) + 1;
  const Axis y{std::pow(10, lowest), std::pow(10, highest), 260, 10};
  const Axis x{static_cast<double>(chart.loads.front()), static_cast<double>(chart.loads.back()),
               75, kWidth - 140};
  const auto x_of = [&](size_t i) { return x.Logarithmic(static_cast<double>(chart.loads[i])); };

  for (int power = lowest; power <= highest; ++power) {
    const double value = std::pow(10, power);
    drawing.Line("grid", x.from, y.Logarithmic(value), x.to, y.Logarithmic(value));
    drawing.Text(x.from - 10, y.Logarithmic(value), "end", FormatNumber(value));
  }
  for (size_t i = 0; i < chart.loads.size(); ++i) {
    drawing.Text(x_of(i), y.from + 14, "middle", FormatNumber(static_cast<double>(chart.loads[i])));
  }
  drawing.Text((x.from + x.to) / 2, y.from + 32, "middle", chart.load_unit);

  double legend_y = y.to - kLineHeight;
  for (const auto& [target, values] : chart.series) {
    drawing.Begin(target);
    drawing.Dot(x.to + 18, legend_y += kLineHeight);
    drawing.Text(x.to + 27, legend_y, "start", target);
    for (size_t i = 0; i < values.size(); ++i) {
      if (!values[i].has_value()) continue;
      const auto [median, min, max] = *values[i];
      drawing.Dot(x_of(i), y.Logarithmic(median));
      drawing.Line("line", x_of(i), y.Logarithmic(min), x_of(i), y.Logarithmic(max));
      if (i == 0 || !values[i - 1].has_value()) continue;
      drawing.Line("line", x_of(i - 1), y.Logarithmic(values[i - 1]->median), x_of(i),
                   y.Logarithmic(median));
    }
    drawing.End();
  }
  return drawing.Finish(chart, std::max(y.from + 42, legend_y + kLineHeight));
}

}  // namespace

std::string Plot(const Chart& chart, const std::vector<std::string>& targets) {
  return chart.loads.size() > 2 ? Lines(chart, Drawing(targets)) : Bars(chart, Drawing(targets));
}

std::string PlotFile(const Chart& chart, absl::string_view heading) {
  constexpr double kLabelsWidth = 175;
  constexpr double kPanelWidth = 220;
  constexpr double kTop = 72;
  const auto y_of = [](size_t row) { return kTop + 22 * static_cast<double>(row); };
  const auto x_of = [](size_t panel) {
    return kLabelsWidth + kPanelWidth * static_cast<double>(panel);
  };
  const std::vector<std::string> colours = {"other service", "lockd"};
  const size_t rows = chart.series.size();
  Drawing drawing(colours);
  for (size_t row = 0; row < rows; ++row) {
    drawing.Text(kLabelsWidth - 10, y_of(row), "end", chart.series[row].target);
  }
  for (size_t i = 0; i < chart.loads.size(); ++i) {
    Axis x{0, 1, x_of(i), x_of(i + 1) - 70};
    for (const Series& series : chart.series)
      x.max = std::max(x.max, series.values[i].value_or(Spread{}).max);
    drawing.Text(x.from, kTop - 22, "start", FormatLoad(chart, chart.loads[i]));
    for (size_t row = 0; row < rows; ++row) {
      const auto& [target, values] = chart.series[row];
      drawing.Begin(colours[absl::StartsWith(target, "lockd") ? 1 : 0]);
      if (values[i].has_value()) {
        drawing.Bar(x, y_of(row), *values[i]);
      } else {
        drawing.Text(x.from, y_of(row), "start", "not measured");
      }
      drawing.End();
    }
  }
  drawing.Text(14, y_of(rows) + 6, "start",
               "Bars are medians, and lines span the rounds. Each panel has its own scale.");
  return absl::StrFormat(
      R"(<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %.0f" font-family="sans-serif" font-size="12">
<style>.bar { stroke-width: 14 } .range { stroke: #000 } .c0 { stroke: #b4bbc4 } .c1 { stroke: #4a94ec } text { stroke: none }</style>
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="14" y="25" font-size="14" font-weight="bold">%s</text>
%s</svg>
)",
      x_of(chart.loads.size()), y_of(rows + 1), Escaped(heading), drawing.marks());
}

std::string Escaped(absl::string_view text) {
  return absl::StrReplaceAll(
      text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}, {"'", "&#39;"}});
}

}  // namespace lockd::compare
