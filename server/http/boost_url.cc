// Compiles Boost.URL 1.81. See CMakeLists.txt.
#include <boost/url/src.hpp>
