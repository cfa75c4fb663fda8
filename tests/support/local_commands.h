// Local commands for tests of the dispatcher and the sockets, so that these tests judge only what
// carries commands: PING, AUTH, SELECT, REPLY on|off|skip (CLIENT REPLY), QUIT, FILL n […] (a
// reply of n bytes), LOOK, which is a read where it names a key, LONE, which no transaction takes,
// and the container BOX with the one subcommand ITEM. And reads whose replies are of any size:
// LARGE n bytes (an array), COUNTED n bytes (the same, its length not known before), LATE n error
// (an error behind n steps of a walk), TORN n bytes (an error behind the elements).
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>

#include "commands/core/command_table.h"

namespace metastore::test {

// What the handlers of large replies did.
struct LargeReads {
  static std::atomic<int> running;  // entered and not left
  static std::atomic<size_t> elements;
  static std::function<void()> at_element;
};

// These, and some of the real commands.
const server::CommandTable& TestCommands();

}  // namespace metastore::test
