#include "table.h"

#include <errno.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void refuse_file(const char* path, const char* format, ...) {
  char line[512];
  const int start = snprintf(line, sizeof line, "%.200s: ", path);
  va_list values;
  va_start(values, format);
  vsnprintf(line + start, sizeof line - (size_t)start, format, values);
  va_end(values);
  for (char* at = line; *at != '\0'; ++at) {
    if ((unsigned char)*at < ' ') *at = '?';  // a cell may have control characters
  }
  fprintf(stderr, "c_client: %s\n", line);
  exit(4);
}

void* allocate(size_t count, size_t size) {
  void* memory = calloc(count + 1, size);
  if (memory == nullptr) {
    fputs("c_client: out of memory\n", stderr);
    exit(3);
  }
  return memory;
}

static char* read_text(const char* path) {
  FILE* file = fopen(path, "rb");
  if (file == nullptr || (fgetc(file) == EOF && ferror(file)) || fseek(file, 0, SEEK_END) != 0 ||
      ftell(file) < 0)
    refuse_file(path, "%s", strerror(errno));
  const size_t size = (size_t)ftell(file);
  char* text = allocate(size, 1);
  if (fseek(file, 0, SEEK_SET) != 0) refuse_file(path, "%s", strerror(errno));
  if (fread(text, 1, size, file) != size || strlen(text) != size)
    refuse_file(path, "expected a text in UTF-8");
  fclose(file);
  return text;
}

static char* without_blanks(char* text) {
  text += strspn(text, " \t");
  for (size_t end = strlen(text); end > 0 && strchr(" \t", text[end - 1]) != nullptr; --end)
    text[end - 1] = '\0';
  return text;
}

struct Table read_table(const char* path) {
  struct Table table = {.path = path, .text = read_text(path)};
  char* start = table.text + (strncmp(table.text, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0);  // a byte-order mark
  size_t separators = 0, filled = 0;
  for (const char* at = start; (at = strpbrk(at, ",\r\n")) != nullptr; ++at) ++separators;
  table.cells = (char**)allocate(separators + 1, sizeof(char*));
  for (char* line = strtok(start, "\r\n"); line != nullptr; line = strtok(nullptr, "\r\n")) {
    size_t columns = 0;
    for (char* next = line; next != nullptr; ++columns) {
      char* text = next;
      next = strchr(text, ',');
      if (next != nullptr) *next++ = '\0';
      table.cells[filled++] = without_blanks(text);
    }
    if (table.columns == 0) {
      table.columns = columns;
    } else if (++table.rows, columns != table.columns) {
      refuse_file(path, "row %zu has %zu columns; expected %zu", table.rows, columns, table.columns);
    }
  }
  if (table.rows == 0 || table.columns < 2)
    refuse_file(path, "expected a header and rows, with commas between features and label");
  return table;
}

void free_table(struct Table* table) {
  free((void*)table->cells);
  free(table->text);
}

const char* column_name(const struct Table* table, size_t column) { return table->cells[column]; }

const char* cell(const struct Table* table, size_t row, size_t column) {
  return table->cells[(row + 1) * table->columns + column];
}

float number_in(const struct Table* table, size_t row, size_t column) {
  const char* text = cell(table, row, column);
  char* end = nullptr;
  const float number = strtof(text, &end);
  if (end == text || *end != '\0' || !isfinite(number))
    refuse_file(table->path, "row %zu: %s = \"%s\"; expected a number", row + 1, column_name(table, column),
                text);
  return number;
}
