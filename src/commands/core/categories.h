// ACL categories: their names, and which commands belong to them.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "commands/core/command_spec.h"

namespace metastore::commands {

struct CategoryName {
  uint32_t bit;
  std::string_view name;
};

// In the order in which Redis lists them.
std::span<const CategoryName> CategoryNames();
// 0: there is no such category. In any case.
uint32_t CategoryByName(std::string_view name);
// The first state-machine version whose ACL rules may name the category.
uint8_t MachineVersionOfCategory(uint32_t category);

// Those that the table names and those that follow from the flags, as in Redis.
uint32_t CategoriesOf(const CommandSpec& spec);

}  // namespace metastore::commands
