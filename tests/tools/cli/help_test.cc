#include <gtest/gtest.h>

#include "server/config/help_text.h"

namespace lockd::cli {
namespace {

TEST(Wrap, BreaksParagraphsAndKeepsExamples) {
  EXPECT_EQ(Wrap("one two\nthree four", 9), "one two\nthree\nfour");
  EXPECT_EQ(Wrap("a\n\n  as  it is\n\nb c", 3), "a\n\n  as  it is\n\nb c");
  EXPECT_EQ(Wrap("longer-than-a-line x", 5), "longer-than-a-line\nx");
  EXPECT_EQ(Wrap("", 5), "");
}

}  // namespace
}  // namespace lockd::cli
