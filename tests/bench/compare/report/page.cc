#include "tests/bench/compare/report/page.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/bench/compare/report/charts.h"
#include "tests/bench/compare/report/plots.h"
#include "tests/bench/compare/report/tables.h"

namespace lockd::compare {
namespace {

constexpr char kHead[] = R"(<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>lockd beside other lock services</title>
<style>
:root { color-scheme: light dark; --paper: #fff; --ink: #1c2127; --rule: #d9dee4 }
@media (prefers-color-scheme: dark) {
  :root { --paper: #15181c; --ink: #e3e7ec; --rule: #363d46 }
}
body { background: var(--paper); color: var(--ink); font: 15px/1.5 system-ui, sans-serif;
       max-width: 1100px; margin: 2em auto; padding: 0 1em }
h2 { margin: 1.6em 0 0 }
code { overflow-wrap: anywhere }
section { display: grid; gap: 1.5em 2em;
          grid-template-columns: repeat(auto-fill, minmax(min(440px, 100%), 1fr)) }
figure { margin: 0 }
figcaption { font-weight: 600; margin-bottom: .4em }
summary { cursor: pointer; font-size: 13px }
.table { overflow-x: auto }
table { border-collapse: collapse; font-size: 14px; font-variant-numeric: tabular-nums }
th, td { border-bottom: 1px solid var(--rule); padding: .2em .8em; text-align: right;
         white-space: nowrap }
tr > :first-child { text-align: left; padding-left: 0 }
text { fill: var(--ink); font-size: 12px }
circle { fill: currentColor }
.line { stroke: currentColor; stroke-width: 1.8 }
.bar { stroke: currentColor; stroke-width: 13 }
.range { stroke: var(--ink) }
.grid { stroke: var(--rule) }
.c0 { color: #8a929c } .c1 { color: #2b7bdc } .c2 { color: #45bfd6 } .c3 { color: #e0583a }
.c4 { color: #2fa465 } .c5 { color: #d9a514 } .c6 { color: #c766b3 } .c7 { color: #96684a }
.c8 { color: #7a5fd6 } .c9 { color: #8fa32e }
</style>
<h1>lockd beside other lock services</h1>
)";

constexpr char kLegend[] =
    "<p><b>ceiling</b> does the least work that any service with three nodes must do if it syncs "
    "before it replies. <b>lockd</b> is measured through its client library, <b>lockd-raw</b> "
    "through raw protocol frames. <b>lockd-single</b>, <b>redis</b> and <b>valkey</b> are one node "
    "that syncs every write. <b>valkey-replicated</b> also waits for one of two replicas. "
    "The advisory locks of <b>postgresql</b> are not durable. Thin lines show the range of the "
    "rounds.</p>\n";

std::string HtmlTable(const Table& table) {
  std::string html = "<div class=\"table\"><table>\n";
  for (const std::vector<std::string>& row : table) {
    const char* const tag = &row == &table.front() ? "th" : "td";
    html += "<tr>";
    for (const std::string& cell : row) {
      absl::StrAppend(&html, "<", tag, ">", Escaped(cell), "</", tag, ">");
    }
    html += "</tr>\n";
  }
  return html + "</table></div>\n";
}

}  // namespace

std::string ToHtml(const Results& results) {
  std::string html = absl::StrCat(kHead, "<p>", Escaped(Caption(results)), "</p>\n<p><code>",
                                  Escaped(results.command), "</code></p>\n", kLegend);
  const Table ratios = RatiosTable(results);
  if (ratios.size() > 1) absl::StrAppend(&html, "<h2>Ratios</h2>\n", HtmlTable(ratios));

  const std::vector<std::string> targets = TargetsOf(results);
  const std::vector<Chart> charts = ChartsOf(results);
  for (auto chart = charts.begin(); chart != charts.end();) {
    const std::string heading = chart->Heading();
    absl::StrAppend(&html, "<h2>", Escaped(heading), "</h2>\n<p>", Escaped(chart->about),
                    "</p>\n<section>\n");
    for (; chart != charts.end() && chart->Heading() == heading; ++chart) {
      absl::StrAppend(&html, "<figure><figcaption>", Escaped(chart->title), "</figcaption>\n",
                      Plot(*chart, targets), "\n<details><summary>numbers</summary>\n",
                      HtmlTable(ChartTable(results, *chart)), "</details></figure>\n");
    }
    html += "</section>\n";
  }
  return html + "</html>\n";
}

}  // namespace lockd::compare
