# A program of somebody else's that uses an installed lockd; built by tests/embedding/embedding_test.cc.
cmake_minimum_required(VERSION 3.25)
project(out_of_tree LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 20)
find_package(lockd 0.8 REQUIRED)
add_executable(out_of_tree main.cc)
target_link_libraries(out_of_tree PRIVATE lockd::client)
