// Gossamer for a training loop of your own, in C99 or any language that calls C. See docs/c_interface.md.
//
// The loop pulls requests with gossamer_next() and answers them. No call keeps a pointer that it is given,
// except gossamer_set_log(). Use a handle from one thread at a time; different handles are independent.
#ifndef GOSSAMER_H
#define GOSSAMER_H

#include <stddef.h>
#include <stdint.h>

// A later minor version only adds: functions, constants, and fields at the end of gossamer_request and
// gossamer_result. The major version is the number in the library's name, libgossamer.so.1.
#define GOSSAMER_INTERFACE_MAJOR 1
#define GOSSAMER_INTERFACE_MINOR 0

#ifdef __cplusplus
extern "C" {
#endif
// NOLINTBEGIN(readability-identifier-naming)

// With each error, gossamer_last_error() has one line. 2 to 4 are the program's exit codes too.
typedef int32_t gossamer_status;
enum {
  GOSSAMER_OK = 0,
  GOSSAMER_ERROR_CALL = 1,    // a null pointer, an argument out of range, a call out of order
  GOSSAMER_ERROR_CONFIG = 2,  // a key or its value is refused, here or by the server
  GOSSAMER_ERROR_RUN = 3,     // the run cannot go on; for instance, the server is gone
  GOSSAMER_ERROR_FILE = 4,    // a file is missing or invalid
  GOSSAMER_ERROR_TENSOR = 5,  // a name, shape, type or role differs from the run's
  GOSSAMER_ERROR_VALUE = 6,   // NaN, an infinity, or an integer from 2^24 on
  GOSSAMER_ERROR_MEMORY = 7,
  GOSSAMER_ERROR_INTERNAL = 8,
};

typedef int32_t gossamer_type;
enum {
  GOSSAMER_F32 = 0,
  GOSSAMER_BF16 = 1,
  GOSSAMER_F16 = 2,
  GOSSAMER_F64 = 3,  // travels as float32
  GOSSAMER_I8 = 4,
  GOSSAMER_I16 = 5,
  GOSSAMER_I32 = 6,
  GOSSAMER_I64 = 7,
  GOSSAMER_U8 = 8,
  GOSSAMER_U16 = 9,
  GOSSAMER_U32 = 10,
  GOSSAMER_U64 = 11,
  GOSSAMER_BOOL = 12,  // one byte
};

typedef int32_t gossamer_role;
enum {
  GOSSAMER_PARAMETER = 0,  // trained; not of an integer type
  GOSSAMER_FROZEN = 1,     // equal everywhere, and never sent
  GOSSAMER_BUFFER = 2,     // averaged, like the running statistics of a batch norm
};

// Tensors are matched by name, in any order.
typedef struct gossamer_tensor {
  const char* name;
  gossamer_type type;
  gossamer_role role;
  size_t rank;
  const int64_t* shape;  // `rank` extents
  void* data;            // dense and row-major, in the host's memory
} gossamer_tensor;

typedef int32_t gossamer_task;
enum {
  GOSSAMER_IDLE = 0,      // nothing has come by the time-out
  GOSSAMER_DECLARE = 1,   // first, once: answer with the loop's tensors and its number of examples
  GOSSAMER_TRAIN = 2,     // load, train, and answer with tensors and loss
  GOSSAMER_EVALUATE = 3,  // load, test, and answer with examples, loss and accuracy
  GOSSAMER_FINISHED = 4,  // the run is over; load the final model if tensor_count is not 0
  // The rest need no answer. A loop ignores a task that it does not know.
  GOSSAMER_LISTENING = 5,  // a server can be reached at the address in `text`
  GOSSAMER_RECORDED = 6,   // a server has completed a round; `text` is its line of metrics.jsonl
};

// Belongs to the handle, and is valid until its next gossamer_next() or gossamer_close().
typedef struct gossamer_request {
  uint64_t id;
  gossamer_task task;
  int64_t client;  // -1 if it is not known yet, and at a server
  int64_t round;   // 0 in a server's GOSSAMER_EVALUATE, which is for the next GOSSAMER_RECORDED
  const gossamer_tensor* tensors;  // the run's model; `data` is null, see gossamer_load()
  size_t tensor_count;
  const char* text;  // never null; with GOSSAMER_FINISHED the reason
  // Advice for GOSSAMER_TRAIN:
  double learning_rate;  // client.lr by its schedule
  int64_t steps;         // 0: client.local_epochs passes
  uint64_t seed;         // depends on run.seed, client and round alone
} gossamer_request;

// The server records the weighted mean of each name per round. Private runs send no metrics.
typedef struct gossamer_metric {
  const char* name;
  double value;
  double weight;  // 0: the result's examples
} gossamer_metric;

// Set unused fields to 0.
typedef struct gossamer_result {
  size_t size;                     // sizeof(gossamer_result)
  const gossamer_tensor* tensors;  // after training, frozen ones may be left out
  size_t tensor_count;
  int64_t examples;                // after training the weight of the update, and 0 means as declared
  int64_t samples;                 // examples processed in training, with repeats; 0: `examples`
  double loss;                     // the mean per example
  double accuracy;                 // after an evaluation, 0 to 1
  const gossamer_metric* metrics;  // after training, at most 32
  size_t metric_count;
} gossamer_result;

// Flags of gossamer_join() and gossamer_serve().
enum {
  GOSSAMER_EVALUATES = 1,  // the loop answers GOSSAMER_EVALUATE
};

typedef struct gossamer_handle gossamer_handle;

// The library's GOSSAMER_INTERFACE_MAJOR * 1000 + GOSSAMER_INTERFACE_MINOR.
int32_t gossamer_interface_version(void);

// The line of this thread's last error, valid until its next error; never null.
const char* gossamer_last_error(void);

// Both take "KEY=VALUE" texts with the program's keys and return at once. After an error *handle is null.
// A client of the server at server.connect, which describes the run to it.
gossamer_status gossamer_join(const char* const* settings, size_t count, uint32_t flags,
                              gossamer_handle** handle);
// A server at server.listen for the model that the loop declares. It runs on a thread of the library.
gossamer_status gossamer_serve(const char* const* settings, size_t count, uint32_t flags,
                               gossamer_handle** handle);

// Waits for a request; without a limit if timeout_ms is negative. The last request must have been answered,
// failed or called off. Any error but GOSSAMER_ERROR_CALL is final, and later calls repeat it.
gossamer_status gossamer_next(gossamer_handle* handle, int32_t timeout_ms, const gossamer_request** request);

// Copies the request's model into the `data` of these tensors. Frozen ones are not written and may be left
// out. After an error nothing is written.
gossamer_status gossamer_load(gossamer_handle* handle, uint64_t request, const gossamer_tensor* tensors,
                              size_t count);

// After GOSSAMER_ERROR_CALL, _TENSOR or _VALUE nothing is sent and the request stays open. A private run
// does not return _VALUE for training: it logs the line and goes on as after gossamer_fail().
gossamer_status gossamer_answer(gossamer_handle* handle, uint64_t request, const gossamer_result* result);

// The loop cannot answer. A client tells the server the reason and is out of the run, and a server ends.
// In a private run a client that fails to train keeps the reason, sends zeros with noise, and stays.
gossamer_status gossamer_fail(gossamer_handle* handle, uint64_t request, const char* reason);

// Sets *called_off to 1 if nobody waits for the answer any more, else to 0. Cheap enough for each step.
gossamer_status gossamer_called_off(gossamer_handle* handle, uint64_t request, int32_t* called_off);

// The run's value of a key, from GOSSAMER_DECLARE on. The text is valid until gossamer_close().
gossamer_status gossamer_setting(gossamer_handle* handle, const char* key, const char** value);

// Leaves or stops a run that is not over, and frees the handle, which may be null.
void gossamer_close(gossamer_handle* handle);

enum { GOSSAMER_LOG_DEBUG = 0, GOSSAMER_LOG_INFO = 1, GOSSAMER_LOG_WARNING = 2, GOSSAMER_LOG_ERROR = 3 };
typedef void (*gossamer_log_function)(void* context, int32_t level, const char* line);
// The log of all handles goes to this function; null: nowhere. It is called for one line at a time, from any
// thread, and must not call the library. By default all but GOSSAMER_LOG_DEBUG goes to standard error.
void gossamer_set_log(gossamer_log_function function, void* context);

// NOLINTEND(readability-identifier-naming)
#ifdef __cplusplus
}
#endif

#endif
