// A client with a training loop of its own, for a run with model.name = logistic:
//
//   c_client site.csv server.connect=tcp://10.0.0.1:5555 [KEY=VALUE...]
//
// The label is in the file's last column. At the end it prints the final model, one class per line.
#include <gossamer.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "softmax.h"
#include "table.h"

static gossamer_handle* run;
static volatile sig_atomic_t stop_requested;

static void request_stop(int signal_number) { stop_requested = signal_number; }

// Also after an error, so that the server does not wait for this client.
static void close_run() { gossamer_close(run); }

static void check(gossamer_status status) {
  if (status == GOSSAMER_OK) return;
  fprintf(stderr, "c_client: %s\n", gossamer_last_error());
  exit(status);
}

static const char* setting(const char* key) {
  const char* value = nullptr;
  check(gossamer_setting(run, key, &value));
  return value;
}

static size_t number_setting(const char* key) { return (size_t)strtoull(setting(key), nullptr, 10); }

// The library cannot see what a loop does. These keys would make it train something else than the others.
static void check_keys() {
  static const char* const supported[][2] = {{"data.standardize", "false"},   {"data.mean", "0"},
                                             {"data.deviation", "1"},         {"data.merge_classes", ""},
                                             {"model.loss", "cross_entropy"}, {"model.label_smoothing", "0"},
                                             {"client.optimizer", "sgd"},     {"client.momentum", "0"},
                                             {"client.weight_decay", "0"},    {"client.class_weights", ""},
                                             {"client.clip_gradients", "0"}};
  for (size_t i = 0; i < sizeof supported / sizeof supported[0]; ++i) {
    const char *key = supported[i][0], *expected = supported[i][1];
    if (strcmp(setting(key), expected) == 0) continue;
    fprintf(stderr, "c_client: the run sets %s; this loop supports only \"%s\"\n", key, expected);
    exit(GOSSAMER_ERROR_CONFIG);
  }
}

// The position of `name` in a list with commas, or SIZE_MAX. With a null name: the length of the list.
static size_t position_in(const char* list, const char* name) {
  size_t position = 0;
  for (; *list != '\0'; ++position) {
    list += strspn(list, " ");
    const size_t length = strcspn(list, ",");
    if (name != nullptr && length == strlen(name) && strncmp(list, name, length) == 0) return position;
    list += length + (list[length] == ',');
  }
  return name == nullptr ? position : SIZE_MAX;
}

// Features and classes in the run's order. If it has no names: in the file's order, and classes by number.
static struct Examples examples_of(const struct Table* table, const struct Model* model) {
  const char *columns = setting("data.columns"), *classes = setting("data.classes");
  struct Examples data = {table->rows, allocate(table->rows * model->features, sizeof(float)),
                          allocate(table->rows, sizeof(size_t))};
  char* is_filled = allocate(model->features, 1);
  for (size_t column = 0; column < model->features; ++column) {
    const size_t feature = *columns == '\0' ? column : position_in(columns, column_name(table, column));
    if (feature >= model->features || is_filled[feature]++)
      refuse_file(table->path, "column %s; expected each of %s once", column_name(table, column), columns);
    for (size_t row = 0; row < table->rows; ++row)
      data.features[row * model->features + feature] = number_in(table, row, column);
  }
  free(is_filled);
  const bool has_names = position_in(classes, nullptr) > 1;
  for (size_t row = 0; row < table->rows; ++row) {
    const char* label = cell(table, row, model->features);
    char* end = nullptr;
    data.labels[row] = has_names ? position_in(classes, label) : (size_t)strtoull(label, &end, 10);
    if (data.labels[row] >= model->classes || (!has_names && (end == label || *end != '\0')))
      refuse_file(table->path, "row %zu: label \"%s\"; expected one of the run's %zu classes%s%s", row + 1,
                  label, model->classes, has_names ? ": " : ", from 0", has_names ? classes : "");
  }
  return data;
}

// The run says how many classes there are. Without such a tensor, gossamer_answer() names the difference.
static size_t classes_in(const gossamer_request* request) {
  for (size_t i = 0; i < request->tensor_count; ++i) {
    const gossamer_tensor* tensor = &request->tensors[i];
    if (strcmp(tensor->name, "fc.bias") == 0 && tensor->rank == 1) return (size_t)tensor->shape[0];
  }
  return 0;
}

static void print_model(const struct Model* model) {
  for (size_t c = 0; c < model->classes; ++c) {
    for (size_t f = 0; f < model->features; ++f) printf("%.9g,", model->weight[c * model->features + f]);
    printf("%.9g\n", model->bias[c]);
  }
}

int main(int argc, char** argv) {
  if (argc < 2 || argv[1][0] == '-') {
    fputs("usage: c_client FILE.csv server.connect=ADDRESS [KEY=VALUE...]\n", stderr);
    return GOSSAMER_ERROR_CONFIG;
  }
  struct Table table = read_table(argv[1]);
  struct Model model = {.features = table.columns - 1};
  struct Examples data = {0};
  int64_t shape[2] = {0, (int64_t)model.features};
  gossamer_tensor tensors[2] = {{.name = "fc.weight", .type = GOSSAMER_F32, .rank = 2, .shape = shape},
                                {.name = "fc.bias", .type = GOSSAMER_F32, .rank = 1, .shape = shape}};
  signal(SIGINT, request_stop);
  signal(SIGTERM, request_stop);
  check(gossamer_join((const char* const*)argv + 2, (size_t)argc - 2, 0, &run));
  atexit(close_run);

  for (int is_over = 0; !is_over && !stop_requested;) {
    const gossamer_request* request = nullptr;
    check(gossamer_next(run, 200, &request));
    gossamer_result result = {
        .size = sizeof result, .tensors = tensors, .tensor_count = 2, .examples = (int64_t)table.rows};
    if (request->task == GOSSAMER_DECLARE) {
      check_keys();
      model.classes = classes_in(request);
      shape[0] = (int64_t)model.classes;
      tensors[0].data = model.weight = allocate(model.classes, model.features * sizeof(float));
      tensors[1].data = model.bias = allocate(model.classes, sizeof(float));
      check(gossamer_answer(run, request->id, &result));
      data = examples_of(&table, &model);
    } else if (request->task == GOSSAMER_TRAIN) {
      const struct Training how = {request->learning_rate, number_setting("client.batch_size"),
                                   number_setting("client.local_epochs"), (size_t)request->steps,
                                   request->seed};
      check(gossamer_load(run, request->id, tensors, 2));
      result.loss = train(&model, &data, how, &result.samples);
      check(gossamer_answer(run, request->id, &result));
    } else if (request->task == GOSSAMER_FINISHED) {
      is_over = 1;
      if (request->tensor_count == 0) continue;
      check(gossamer_load(run, request->id, tensors, 2));
      print_model(&model);
    }
  }
  free(model.weight);
  free(model.bias);
  free(data.features);
  free(data.labels);
  free_table(&table);
  return fflush(stdout) == 0 ? 0 : GOSSAMER_ERROR_FILE;
}
