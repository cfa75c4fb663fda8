#include "acl/foreign_names.h"

#include <algorithm>

#include "base/parse.h"

namespace metastore::commands {
namespace {

// Log entries name these, so none may be removed, and a new one needs a state-machine version.
constexpr std::string_view kNames =
    "@array arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen "
    "armget armset arnext arop arring arscan arseek arset cluster|addslots cluster|addslotsrange "
    "cluster|delslots cluster|delslotsrange cluster|flushslots cluster|syncslots module|load "
    "module|loadex trimslots vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember "
    "vrange vrem vsetattr vsim @cms @cuckoo @tdigest @timeseries @topk bf.debug cf.add cf.addnx "
    "cf.compact cf.count cf.debug cf.del cf.exists cf.info cf.insert cf.insertnx cf.loadchunk "
    "cf.mexists cf.reserve cf.scandump cms.incrby cms.info cms.initbydim cms.initbyprob cms.merge "
    "cms.query tdigest.add tdigest.byrank tdigest.byrevrank tdigest.cdf tdigest.create "
    "tdigest.info tdigest.max tdigest.merge tdigest.min tdigest.quantile tdigest.rank "
    "tdigest.reset tdigest.revrank tdigest.trimmed_mean topk.add topk.count topk.incrby topk.info "
    "topk.list topk.query topk.reserve ts.add ts.alter ts.create ts.createrule ts.decrby ts.del "
    "ts.deleterule ts.get ts.incrby ts.info ts.madd ts.mget ts.mrange ts.mrevrange ts.queryindex "
    "ts.range ts.revrange timeseries.clusterset timeseries.refreshcluster _ft.config _ft.debug "
    "ft._aliasaddifnx ft._aliasdelifx ft._alterifnx ft._createifnx ft._dropifx ft._dropindexifx "
    "ft.add ft.config|get ft.config|help ft.config|set ft.cursor|del ft.cursor|gc ft.cursor|read "
    "ft.del ft.get ft.mget ft.safeadd ft.synadd search.clusterinfo search.clusterrefresh "
    "search.clusterset ";

}  // namespace

bool IsForeignName(std::string_view name) {
  static const std::vector<std::string> kList = SplitAtAny(kNames, " ");
  return std::ranges::any_of(
      kList, [name](std::string_view each) { return EqualsIgnoreCase(each, name); });
}

}  // namespace metastore::commands
