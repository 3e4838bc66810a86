// Gossamer for a training loop of your own, in C99 or any language that calls C. See docs/c_interface.md.
//
// The loop pulls requests with gossamer_next() and answers them. No call keeps a pointer that it is given,
// except gossamer_set_log(). Use a handle from one thread at a time; different handles are independent.
// A handle belongs to the process that has opened it: after fork() the child gets GOSSAMER_ERROR_CALL.
#ifndef GOSSAMER_H
#define GOSSAMER_H

#include <stddef.h>
#include <stdint.h>

// A later minor version only adds: functions, constants, and fields at the end of gossamer_request and
// gossamer_result. The major version is the number in the library's name, libgossamer.so.1.
#define GOSSAMER_INTERFACE_MAJOR 1
#define GOSSAMER_INTERFACE_MINOR 2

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
  GOSSAMER_FROZEN = 1,     // equal everywhere and never sent; only read in the answer to GOSSAMER_DECLARE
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
  GOSSAMER_DECLARE = 1,   // first, once: answer with the loop's tensors and, if known, its examples
  GOSSAMER_TRAIN = 2,     // load, train, and answer with tensors and loss
  GOSSAMER_EVALUATE = 3,  // load, test, and answer with examples, loss, accuracy and metrics
  GOSSAMER_FINISHED = 4,  // the run is over; load the final model if tensor_count is not 0
  // The rest need no answer. A loop ignores a task that it does not know.
  GOSSAMER_LISTENING = 5,  // a server can be reached at the address in `text`
  GOSSAMER_RECORDED = 6,  // a server or simulation has completed a round; `text` is its line of metrics.jsonl
};

// Belongs to the handle, and is valid until its next gossamer_next() or gossamer_close().
typedef struct gossamer_request {
  uint64_t id;
  gossamer_task task;
  int64_t client;  // -1 if it is not known yet, and for the server's own requests
  int64_t round;   // 0 in a server's GOSSAMER_EVALUATE, which is for the next GOSSAMER_RECORDED
  // The run's model, without the frozen tensors that it knows by their hashes alone. `data` is null, see
  // gossamer_load().
  const gossamer_tensor* tensors;
  size_t tensor_count;
  const char* text;  // never null; with GOSSAMER_FINISHED the reason
  // Advice for GOSSAMER_TRAIN:
  double learning_rate;  // client.lr by its schedule
  int64_t steps;         // 0: client.local_epochs passes
  uint64_t seed;         // depends on run.seed, client and round alone
  // Since 1.1:
  const void* state;  // in a client's GOSSAMER_TRAIN and _EVALUATE: its last result's; at first empty
  size_t state_size;
  int64_t last_round;  // run.rounds; 0 until the run is known
  const char* folder;  // never null; of a server or simulation the run folder, once it exists
  // Since 1.2:
  // In GOSSAMER_TRAIN with a pruning.method: one byte per value of `tensors`, in their order. The steps
  // should leave the values with a 0 as they are, since changes of these are dropped. Null: all values are
  // trained.
  const uint8_t* mask;
} gossamer_request;

// The server records the weighted mean of each name per round, for training and evaluation apart. A value
// that is not finite is left out. The clients of a private run send no metrics.
typedef struct gossamer_metric {
  const char* name;
  double value;
  double weight;  // 0: the result's examples
} gossamer_metric;

// Bits of gossamer_result.missing.
enum { GOSSAMER_NO_LOSS = 1, GOSSAMER_NO_ACCURACY = 2 };

// Set unused fields to 0.
typedef struct gossamer_result {
  size_t size;                     // sizeof(gossamer_result)
  const gossamer_tensor* tensors;  // after training, frozen ones may be left out
  size_t tensor_count;
  // After training the weight of the update, and 0 means as declared. After an evaluation the number of test
  // examples; 0 means none at a client, and unknown at the server.
  int64_t examples;
  int64_t samples;                 // examples processed in training, with repeats; 0: `examples`
  double loss;                     // the mean per example
  double accuracy;                 // after an evaluation, 0 to 1
  const gossamer_metric* metrics;  // at most 32
  size_t metric_count;
  // Since 1.1:
  // A client's state for its next requests; null: unchanged. It is stored in a simulation's checkpoints or in
  // client.state_dir, and never sent. After gossamer_fail() the state is unchanged.
  const void* state;
  size_t state_size;
  uint32_t missing;  // figures that the loop has not measured; they are recorded as null
} gossamer_result;

// Flags of gossamer_join(), gossamer_serve() and gossamer_simulate().
enum {
  GOSSAMER_EVALUATES = 1,  // the loop answers GOSSAMER_EVALUATE
};

typedef struct gossamer_handle gossamer_handle;

// The library's GOSSAMER_INTERFACE_MAJOR * 1000 + GOSSAMER_INTERFACE_MINOR.
int32_t gossamer_interface_version(void);

// The line of this thread's last error, valid until its next error; never null.
const char* gossamer_last_error(void);

// The next three take "KEY=VALUE" texts with the program's keys, and "config=FILE" for all keys of a
// configuration file. A later setting overrides an earlier one. They return at once; after an error *handle
// is null.
// A client of the server at server.connect, which describes the run to it.
gossamer_status gossamer_join(const char* const* settings, size_t count, uint32_t flags,
                              gossamer_handle** handle);
// A server at server.listen for the model that the loop declares. It runs on a thread of the library.
gossamer_status gossamer_serve(const char* const* settings, size_t count, uint32_t flags,
                               gossamer_handle** handle);
// A server and all its clients in virtual time, on a thread of the library. Client k has examples[k]
// examples, and `clients` is data.clients. Several requests may be open at once, enough for run.threads
// workers. They are loaded and answered by their ids in any order, on which no result depends. Since 1.1.
gossamer_status gossamer_simulate(const char* const* settings, size_t count, uint32_t flags,
                                  const int64_t* examples, size_t clients, gossamer_handle** handle);

// Waits for a request; without a limit if timeout_ms is negative. The last request must have been answered,
// failed or called off; in a simulation only GOSSAMER_DECLARE. Any error but GOSSAMER_ERROR_CALL is final,
// and later calls repeat it.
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

// Sets *called_off to 1 if nobody waits for the answer any more, else to 0. Cheap enough for each step. An
// answer or failure is then ignored; in a simulation it frees the request's memory.
gossamer_status gossamer_called_off(gossamer_handle* handle, uint64_t request, int32_t* called_off);

// The run's value of a key, from GOSSAMER_DECLARE on. The text is valid until gossamer_close().
gossamer_status gossamer_setting(gossamer_handle* handle, const char* key, const char** value);

// For poll() and select(): readable while a request or an error waits for gossamer_next(). Do not read or
// close it. A client has none. Since 1.1.
gossamer_status gossamer_descriptor(gossamer_handle* handle, int32_t* descriptor);

// Ends a server or simulation early with a checkpoint, or lets a client leave. Returns at once. Go on calling
// gossamer_next() until GOSSAMER_FINISHED, and answer the requests that are not called off. Since 1.1.
gossamer_status gossamer_stop(gossamer_handle* handle);

// Leaves or stops a run that is not over, and frees the handle, which may be null.
void gossamer_close(gossamer_handle* handle);

enum { GOSSAMER_LOG_DEBUG = 0, GOSSAMER_LOG_INFO = 1, GOSSAMER_LOG_WARNING = 2, GOSSAMER_LOG_ERROR = 3 };
typedef void (*gossamer_log_function)(void* context, int32_t level, const char* line);
// The log of all handles goes to this function; null: nowhere. It is called for one line at a time, from any
// thread, and must not call the library. By default all but GOSSAMER_LOG_DEBUG goes to standard error.
void gossamer_set_log(gossamer_log_function function, void* context);

// All that follows is since 1.1. A text that a function returns is valid until the thread's next call of the
// same function.

// In place of gossamer_set_log(): lines from this level on wait for gossamer_next_log(), the newest 10,000.
void gossamer_keep_log(int32_t least_level);
// Takes the oldest waiting line of all handles, and sets *level unless that is null. Null if no line waits.
const char* gossamer_next_log(int32_t* level);

// A method of compression.up for one sender's series of tensors, outside a run.
typedef struct gossamer_compressor gossamer_compressor;

// Takes the compression.* keys and run.seed, and tensors as GOSSAMER_DECLARE does. Their `data` is not read.
gossamer_status gossamer_compressor_open(const char* const* settings, size_t count,
                                         const gossamer_tensor* tensors, size_t tensor_count,
                                         gossamer_compressor** compressor);
// `round`, from 1 on, selects the random draws and the step of a schedule. Only esgd needs the `loss` of
// training; others accept NaN. Updates the residual, but not with GOSSAMER_ERROR_CALL, _TENSOR or _VALUE. The
// bytes are valid until the compressor's next gossamer_encode() or its close.
gossamer_status gossamer_encode(gossamer_compressor* compressor, const gossamer_tensor* tensors, size_t count,
                                int64_t round, double loss, const void** bytes, size_t* size);
// Writes the tensors. Invalid bytes are GOSSAMER_ERROR_VALUE, and then nothing is written.
gossamer_status gossamer_decode(gossamer_compressor* compressor, const void* bytes, size_t size,
                                const gossamer_tensor* tensors, size_t count);
// The sender's residual and other state, zero at first; empty if the method has none. The caller may read and
// write these floats until the compressor's close.
gossamer_status gossamer_compressor_state(gossamer_compressor* compressor, float** state, size_t* count);
// The compressor may be null.
void gossamer_compressor_close(gossamer_compressor* compressor);

// `gossamer account`, with its flags as "NAME=VALUE" texts, such as "sampling_rate=0.01". The object has
// "epsilon" (null if infinite), "delta", "noise_multiplier", "steps" and the lines of an "explanation".
gossamer_status gossamer_account(const char* const* settings, size_t count, const char** json);

// `gossamer keygen`: makes the missing key pairs of a server and its clients in a folder. The object has the
// number of pairs "made", and the settings of the "server" and of each of the "clients" as objects of keys.
// For secure aggregation it has the path of the "roster", and those of the clients' "signing_keys".
gossamer_status gossamer_keygen(const char* folder, int64_t clients, const char** json);

// `gossamer list --json`: "keys" and "registries", and Gossamer's "version". Each key also has its "use" with
// a loop of your own: "honoured", "advice", "limited" or "built_in".
gossamer_status gossamer_list(const char** json);

// All that follows is since 1.2.

// One of data.clients processes that train copies of one model, and may die and join (docs/data_parallel.md).
// The rules for handles hold for it too.
typedef struct gossamer_peer gossamer_peer;

typedef int32_t gossamer_event;
enum {
  GOSSAMER_PEER_WAITS = 0,    // nothing has happened by the time-out
  GOSSAMER_PEER_JOINED = 1,   // it is a member, and its own model is the group's
  GOSSAMER_PEER_ASKED = 2,    // a newcomer needs the state: call gossamer_peer_give(), and wait on
  GOSSAMER_PEER_ADOPTED = 3,  // it is a member: load, and take `state`. A sum that was started is dropped
  GOSSAMER_PEER_SUMMED = 4,   // the sum counts for all members: load
  GOSSAMER_PEER_LEFT = 5,     // after gossamer_peer_leave(): nobody needs this process any more
};

// Belongs to the peer, and is valid until its next gossamer_peer_wait(), _start() or _close().
typedef struct gossamer_news {
  gossamer_event event;
  const void* state;  // _ADOPTED: the bytes that a member's loop has given
  size_t state_size;
  int64_t members;              // _SUMMED: the peers in the sum
  const uint8_t* has_gradient;  // _SUMMED: per declared tensor, 1 if any of them had a gradient
} gossamer_news;

// `model` and `gradients` have a pointer for each declared tensor, in that order and of its type and shape.
// "Terms" are lines of "NAME = VALUE", or null. A peer whose terms differ from the others' is refused by
// NAME.
typedef struct gossamer_step {
  size_t size;             // sizeof(gossamer_step)
  void* const* model;      // null for frozen tensors
  void* const* gradients;  // null for a tensor without one; not read with local steps
  double weight;           // in the mean, such as the number of examples; 0: the peer only receives
  double loss;             // only esgd needs it; otherwise it may be NaN
  const char* terms;       // for this step, such as the learning rate; not compared with local steps
} gossamer_step;

// Peer client.id, whose meeting point is at server.connect. It hosts that whenever it can bind the address.
// Takes settings as gossamer_join() does, and tensors as GOSSAMER_DECLARE does. Returns at once; the first
// gossamer_peer_wait() begins to join.
gossamer_status gossamer_peer_open(const char* const* settings, size_t count, const gossamer_tensor* tensors,
                                   size_t tensor_count, const char* terms, gossamer_peer** peer);
// Without a limit if timeout_ms is negative. Any error but GOSSAMER_ERROR_CALL is final.
gossamer_status gossamer_peer_wait(gossamer_peer* peer, int32_t timeout_ms, const gossamer_news** news);
// Begins a sum: of gradients and of the buffers' changes, or with local steps of the model's changes. After
// GOSSAMER_ERROR_VALUE nothing is sent, and those changes are undone.
gossamer_status gossamer_peer_start(gossamer_peer* peer, const gossamer_step* step);
// The library adds the model to the loop's own state, such as its optimizer's.
gossamer_status gossamer_peer_give(gossamer_peer* peer, void* const* model, const void* state, size_t size);
// Once after _ADOPTED or _SUMMED. Writes the group's values into the model, and the mean into each gradient
// that has_gradient names. `gradients` may be null if there is none.
gossamer_status gossamer_peer_load(gossamer_peer* peer, void* const* model, void* const* gradients);
// The state of server.optimizer for a checkpoint; empty before its first step. Valid until the next call.
gossamer_status gossamer_peer_save(gossamer_peer* peer, const float** state, size_t* count);
// Takes that state, before the first gossamer_peer_wait().
gossamer_status gossamer_peer_restore(gossamer_peer* peer, const float* state, size_t count);
// The value of a key. The text is valid until gossamer_peer_close().
gossamer_status gossamer_peer_setting(gossamer_peer* peer, const char* key, const char** value);
// The others go on without it. Wait for GOSSAMER_PEER_LEFT, since they may need its meeting point.
gossamer_status gossamer_peer_leave(gossamer_peer* peer);
// Leaves at once, and frees the peer, which may be null.
void gossamer_peer_close(gossamer_peer* peer);

// A meeting point at server.listen that is not a peer's. It runs on a thread of the library, stores nothing,
// and serves one group after the other.
typedef struct gossamer_meeting gossamer_meeting;
gossamer_status gossamer_meeting_open(const char* const* settings, size_t count, gossamer_meeting** meeting);
// The meeting point may be null.
void gossamer_meeting_close(gossamer_meeting* meeting);

// A model as a list of stages (docs/pipelines.md). The library has the schedule, the links and the optimizer,
// and calls the caller's function for the rest.
typedef struct gossamer_stage {
  // All GOSSAMER_F32 and in the order of their roles, with names that no other stage has. `data` is not read.
  const gossamer_tensor* tensors;
  size_t tensor_count;
  int64_t outputs;  // floats per example
} gossamer_stage;

// Each task names the fields that it reads, and behind the arrow those that the function fills.
typedef int32_t gossamer_stage_task;
enum {
  // Makes a stage, with first weights that depend on the seed alone: seed -> values, gradient.
  GOSSAMER_STAGE_OPEN = 0,
  GOSSAMER_STAGE_GATHER = 1,   // examples, indices, seed -> *output (their features), *labels
  GOSSAMER_STAGE_FORWARD = 2,  // in training: micro_batch, examples, input, seed -> *output
  GOSSAMER_STAGE_LOSS = 3,     // last stage: micro_batch, examples, labels, share -> loss, the mean
  // Adds to `gradient`: micro_batch, input -> *output. `input` is the gradient of the stage's output, and
  // null after _LOSS: then `share` times the loss is differentiated. `output` is null at the first stage.
  GOSSAMER_STAGE_BACKWARD = 4,
  GOSSAMER_STAGE_PREDICT = 5,   // in evaluation: examples, input -> *output
  GOSSAMER_STAGE_SCORE = 6,     // examples, input (the last stage's output), labels -> loss, accuracy or NaN
  GOSSAMER_STAGE_POLL = 7,      // often: -> stop, which ends the run with a checkpoint
  GOSSAMER_STAGE_RECORDED = 8,  // text (a line of metrics.jsonl), last_round
};

typedef struct gossamer_stage_call {
  gossamer_stage_task task;
  int64_t pipeline;  // -1: the test examples, and a parameter server's own stages
  int64_t stage;
  uint64_t micro_batch;
  uint64_t seed;
  int64_t examples;
  const int64_t* indices;
  const void* input;  // floats; at the first stage int64_t if the model reads tokens
  void* output;
  int64_t* labels;  // any 8 bytes each
  double share;
  double loss;
  double accuracy;
  // The stage's tensors one after another, and room for the gradients of its parameters. They are the
  // caller's, and last until gossamer_pipeline() returns. The library changes both between calls.
  float* values;
  float* gradient;
  int32_t stop;
  int64_t last_round;  // run.rounds
  const char* text;    // after a failure the function may set the reason here
} gossamer_stage_call;

typedef struct gossamer_stages {
  size_t size;  // sizeof(gossamer_stages)
  const gossamer_stage* stages;
  size_t stage_count;
  int64_t inputs;  // per example
  int32_t reads_tokens;
  int64_t labels;  // per example
  // The training examples of each pipeline. A process of a run over the network has one number, its own.
  const int64_t* examples;
  size_t pipelines;
  int64_t test_examples;
  // Returns 0, or fails the run. It is called on the thread of gossamer_pipeline(), and ignores unknown
  // tasks.
  int32_t (*function)(void* context, gossamer_stage_call* call);
  void* context;
} gossamer_stages;

enum {
  GOSSAMER_PIPELINE_SIMULATE = 0,  // all stages, in virtual time
  GOSSAMER_PIPELINE_SERVE = 1,     // leads the run at server.listen, tests, and writes the results
  GOSSAMER_PIPELINE_JOIN = 2,      // stage client.id, of the run at server.connect
};
// Takes settings as gossamer_join() does, and returns at the end of the run. *folder has its results, and is
// empty for a process without them.
gossamer_status gossamer_pipeline(const char* const* settings, size_t count, int32_t part,
                                  const gossamer_stages* model, const char** folder);

// NOLINTEND(readability-identifier-naming)
#ifdef __cplusplus
}
#endif

#endif
