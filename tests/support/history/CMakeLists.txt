# Histories of locks as clients saw them, and the two checkers that judge them.
lockd_library(lockd_history
  SOURCES check_history.cc history.cc recorder.cc token_order.cc wgl.cc
  DEPS lockd_base absl::strings)

lockd_test(history_test LABEL unit EXTRA OPTIMIZE
  SOURCES
    check_history_test.cc cross_check_test.cc perfect_lock.cc recorder_test.cc wgl_test.cc
  DEPS lockd_history SLOW "*.Slow*")
