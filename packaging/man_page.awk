# Usage: awk -v version=V -f man_page.awk docs/operating/options.md metaStore.1.in
# Prints the man page, with the tables of the option reference in place of @OPTIONS@.

function roff(text) {
  gsub(/[`\\]/, "", text)
  gsub(/-/, "\\-", text)
  return text
}

FNR == NR && /^## / { heading = ".SS " substr($0, 4) "\n" }
FNR == NR && /^### / { heading = ".SS Advanced: " substr($0, 5) "\n" }
FNR == NR && /^\| `/ && split(substr($0, 3, length($0) - 4), cell, / \| /) == 5 {
  options = options heading ".TP\n\\fB" roff("--" cell[1]) "\\fR (default " roff(cell[2]) ")\n"
  options = options "\\&" roff(cell[5]) "\n"
  if (cell[3] != "") options = options "Values: " roff(cell[3]) ".\n"
  heading = ""
}
FNR == NR { next }

$0 == "@OPTIONS@" { printf "%s", options; next }
{ sub(/@VERSION@/, version); print }
