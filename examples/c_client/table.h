// A CSV file in memory: a header and rows, in UTF-8, with commas and without quotes.
#ifndef TABLE_H
#define TABLE_H

#include <stddef.h>

struct Table {
  const char* path;
  size_t rows, columns;  // without the header
  char* text;
  char** cells;  // the header first; they point into `text`
};

// Prints one line and ends the program with code 4.
void refuse_file(const char* path, const char* format, ...);
// Returns zeroed memory, or ends the program if there is none.
void* allocate(size_t count, size_t size);

struct Table read_table(const char* path);
void free_table(struct Table* table);

const char* column_name(const struct Table* table, size_t column);
const char* cell(const struct Table* table, size_t row, size_t column);
float number_in(const struct Table* table, size_t row, size_t column);

#endif
