#include <cstddef>
#include <cstdint>
#include <string>

#include "core/error.h"
#include "core/text/plain_text.h"
#include "datasets/tables/csv.h"
#include "datasets/tables/feature_columns.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text = gossamer::plain_text({reinterpret_cast<const char*>(data), size});
  const gossamer::CsvColumns by_name{.label = "", .client = "1", .by_name = true};
  const gossamer::CsvColumns may_miss{.label = "", .may_miss = true};
  const gossamer::CsvColumns listed{.label = "", .features = {"1=a|b", "2"}, .may_miss = true};
  const gossamer::CsvColumns categorical{.label = "", .may_miss = true, .categorical = {"1"}};
  const gossamer::CsvColumns merged{.label = "", .classes = {"a", "b"}, .merges = "a=0+x,b=1"};
  const gossamer::CsvColumns lacking{
      .label = "", .features = {"a=x|y", "b"}, .may_miss = true, .may_lack_features = true, .is_part = true};
  const gossamer::TableForm form{.fields = 4, .blank_fields = 1, .label = 0, .features = {2, 3}};
  const gossamer::CsvColumns new_rows{
      .label = "", .unlabelled_features = 2, .kinds_known = true, .form = form};
  const gossamer::CsvColumns test_rows{.label = "", .kinds_known = true, .form = form, .is_test = true};
  for (const gossamer::CsvColumns& columns : {gossamer::CsvColumns{}, by_name, may_miss, listed, categorical,
                                              merged, lacking, new_rows, test_rows}) {
    try {
      const gossamer::CsvTable table = gossamer::parse_csv("input", text, columns);
      if (table.values.size() != table.labels.size() * static_cast<std::size_t>(table.columns))
        __builtin_trap();
      for (std::size_t i = 0; i < table.values.size() && !table.names.empty(); ++i) {
        const auto categories =
            static_cast<float>(gossamer::parse_column(table.names[i % table.names.size()]).categories.size());
        if (categories > 0 && table.values[i] >= categories) __builtin_trap();
      }
      if (!columns.client.empty() && table.owners.size() != table.labels.size()) __builtin_trap();
    } catch (const gossamer::Error&) {  // refused, as most inputs should be
    }
  }
  return 0;
}
