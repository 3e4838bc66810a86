// Gossamer for a training loop of your own, in C99 or any language that calls C. See docs/c_interface.md.
//
// The loop pulls requests with gossamer_next() and answers them. No call keeps a pointer that it is given,
// except gossamer_set_log(). No exception leaves the library, and it handles no signal.
//
// Use a handle from one thread at a time; different handles are independent. A handle belongs to the process
// that opened it: after fork() the child gets GOSSAMER_ERROR_CALL, and may open handles of its own.
#ifndef GOSSAMER_H
#define GOSSAMER_H

#include <stddef.h>
#include <stdint.h>

// A program that is built for version 1.x runs with every later libgossamer.so.1. A minor version only adds
// functions, constants, and fields at the end of gossamer_request and gossamer_result.
#define GOSSAMER_INTERFACE_MAJOR 1
#define GOSSAMER_INTERFACE_MINOR 7

#ifdef __cplusplus
extern "C" {
#endif
// NOLINTBEGIN(readability-identifier-naming)

// The result of a call. After an error, gossamer_last_error() returns a message of one line. After
// GOSSAMER_ERROR_CALL, _TENSOR or _VALUE the call may be repeated. After any other error, close the handle,
// unless the call was gossamer_setting(). The codes 2 to 4 are also the program's exit codes.
typedef int32_t gossamer_status;
enum {
  GOSSAMER_OK = 0,
  GOSSAMER_ERROR_CALL = 1,    // a null pointer, an argument out of range, a call out of order
  GOSSAMER_ERROR_CONFIG = 2,  // a setting is refused, here or by the server
  GOSSAMER_ERROR_RUN = 3,     // the run has failed, the server is gone, or this client is excluded
  GOSSAMER_ERROR_FILE = 4,    // a file is missing or invalid
  GOSSAMER_ERROR_TENSOR = 5,  // a name, shape, type or role differs from the run's
  GOSSAMER_ERROR_VALUE = 6,   // NaN, an infinity, or an integer of 2^24 or more
  GOSSAMER_ERROR_MEMORY = 7,
  GOSSAMER_ERROR_INTERNAL = 8,
};

// The type of a tensor's values. The library computes in float32, so float64 keeps 24 bits and integers must
// be below 2^24. An update is the loop's result minus the values that it loaded, so rounding to bfloat16 or
// float16 does not come back as an update. Integers are rounded when they are loaded.
typedef int32_t gossamer_type;
enum {
  GOSSAMER_F32 = 0,
  GOSSAMER_BF16 = 1,
  GOSSAMER_F16 = 2,
  GOSSAMER_F64 = 3,  // sent as float32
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

// How a run treats a tensor. Frozen tensors cost no memory: the processes, run.resume and model.initial
// compare one checksum of their names, shapes, types and bytes, model.frozen_checksum. A server's
// model.safetensors lacks them unless model.initial had them. A client warns if only one side has any.
typedef int32_t gossamer_role;
enum {
  GOSSAMER_PARAMETER = 0,  // trained; not of an integer type
  GOSSAMER_FROZEN = 1,     // equal everywhere and never sent; only read in the answer to GOSSAMER_DECLARE
  GOSSAMER_BUFFER = 2,     // averaged, like the running statistics of a batch norm
};

// One tensor of a model. Tensors are matched by name, in any order. Shape, type and role must be the run's,
// which GOSSAMER_DECLARE shows to a client.
typedef struct gossamer_tensor {
  const char* name;
  gossamer_type type;
  gossamer_role role;
  size_t rank;
  const int64_t* shape;  // `rank` extents
  void* data;            // dense and row-major, in CPU memory
} gossamer_tensor;

// What a request asks the loop to do.
typedef int32_t gossamer_task;
enum {
  GOSSAMER_IDLE = 0,      // the timeout has passed without a request
  GOSSAMER_DECLARE = 1,   // first, once: answer with the loop's tensors and, if known, its examples
  GOSSAMER_TRAIN = 2,     // load, train, and answer with tensors and loss
  GOSSAMER_EVALUATE = 3,  // load, test, and answer with examples, loss, accuracy and metrics
  GOSSAMER_FINISHED = 4,  // the run is over; load the final model if tensor_count is not 0
  // The next two tasks need no answer. A loop ignores a task that it does not know.
  GOSSAMER_LISTENING = 5,  // a server can be reached at the address in `text`
  GOSSAMER_RECORDED = 6,  // a server or simulation has completed a round; `text` is its line of metrics.jsonl
  // The tasks of a strategy. They come only after gossamer_strategy(), which describes them.
  GOSSAMER_RESTORED = 7,
  GOSSAMER_PLAN = 8,
  GOSSAMER_AGGREGATE = 9,
  GOSSAMER_UPDATE = 10,
  GOSSAMER_AFTER_ROUND = 11,
  // The tasks of federated analytics. They come only after gossamer_questions().
  GOSSAMER_ASK = 12,
  GOSSAMER_QUESTION = 13,
  GOSSAMER_PLAN_EVALUATION = 14,  // after gossamer_strategy()
};

// One round's DP-SGD steps (docs/private_loops.md), already counted in the privacy ledgers. Only
// gossamer_draw_lot() and gossamer_add_noise() may change it. A worker process may use one copy in its place.
typedef struct gossamer_lots {
  int64_t steps;
  int64_t steps_done;
  double clip_norm;  // L2 bound on each example's whole gradient
  double sampling_rate;
  double lot_size;
  double noise_multiplier;
  // The remaining fields are private to the library.
  uint64_t id;
  int64_t is_seeded;
  int64_t drawn;
  int64_t values;
} gossamer_lots;

// A request to the loop. It belongs to the handle, and is valid until the next gossamer_next() or
// gossamer_close(), so copy the fields that you need for longer.
typedef struct gossamer_request {
  uint64_t id;
  gossamer_task task;
  int64_t client;  // -1 if it is not known yet, and for the server's own requests
  int64_t round;   // 0 in a server's GOSSAMER_EVALUATE, which is for the next GOSSAMER_RECORDED
  // The tensors of the run's model, without frozen ones that the run knows only by checksum. `data` is null:
  // gossamer_load() copies the values.
  const gossamer_tensor* tensors;
  size_t tensor_count;
  const char* text;  // never null; in GOSSAMER_FINISHED, the reason for the end
  // Suggested hyperparameters for GOSSAMER_TRAIN:
  double learning_rate;  // client.lr after its schedule
  int64_t steps;         // local steps; 0: train for client.local_epochs epochs
  uint64_t seed;         // depends on run.seed, client and round alone; with `lots` it is secret instead
  const void* state;     // in GOSSAMER_TRAIN and _EVALUATE: the client's last state; at first empty
  size_t state_size;
  int64_t last_round;  // run.rounds; 0 until the run is known
  const char* folder;  // never null; the run folder of a server or simulation, once it exists
  // The pruning mask, in GOSSAMER_TRAIN with a pruning.method. It has one byte per value of
  // `tensors`, in their order. Training should leave the values marked 0 unchanged, since their changes are
  // dropped. Null: all values are trained.
  const uint8_t* mask;
  // In a client's request after gossamer_batch(), and otherwise 0:
  uint64_t model_checksum;  // equal for requests with equal models
  uint64_t batch;           // in GOSSAMER_TRAIN: equal for the requests of one batch
  // In GOSSAMER_TRAIN and _EVALUATE: this client's gossamer_order.settings. They come from the server, so
  // validate them.
  const void* settings;
  size_t settings_size;
  // The DP-SGD steps of a GOSSAMER_TRAIN with privacy.placement = example, else null. Valid until answered.
  gossamer_lots* lots;
} gossamer_request;

// A named metric. The server records it per round in metrics.jsonl, under "metrics" for training and
// "test_metrics" for evaluation: its weighted mean, unless run.reduce names it. A value that is not finite is
// left out. The clients of a private run send no metrics.
typedef struct gossamer_metric {
  const char* name;
  double value;
  double weight;  // in the mean; 0: gossamer_result.examples
} gossamer_metric;

// Bits of gossamer_result.missing. A round's loss or accuracy is null if one of its clients lacks it, and
// without the metric that run.metric names there is no best model. esgd, and samplers that choose by the
// loss, refuse an update without a loss.
enum { GOSSAMER_NO_LOSS = 1, GOSSAMER_NO_ACCURACY = 2 };

// The answer to a request. Set unused fields to 0.
typedef struct gossamer_result {
  size_t size;                     // sizeof(gossamer_result)
  const gossamer_tensor* tensors;  // after training, frozen ones may be left out
  size_t tensor_count;
  // After training, the weight of the update; 0 means as declared. After an evaluation, the number of test
  // examples; 0 means that a client has none, or that the server does not know.
  int64_t examples;
  int64_t samples;                 // examples processed in training, with repeats; 0: as advised
  double loss;                     // the mean per example
  double accuracy;                 // after an evaluation, 0 to 1
  const gossamer_metric* metrics;  // at most 32
  size_t metric_count;
  // A client's state for its next requests, such as an optimizer's moments; null leaves it unchanged, as do
  // gossamer_fail() and NaN in a private run. It is stored without noise in a simulation's checkpoints or on
  // the site's disk, and is never sent. It must not depend on another client's data.
  const void* state;
  size_t state_size;
  uint32_t missing;  // bits for metrics that the loop has not measured; they are recorded as null
  // After training. A run that does not support one of the next fields ends with GOSSAMER_ERROR_CONFIG.
  double weight;  // replaces `examples` in the mean; 0: not given
  // GOSSAMER_BOOL masks, with the names and shapes of some tensors. Only the values marked true are sent, and
  // the server averages each value over the clients that have sent it.
  const gossamer_tensor* masks;
  size_t mask_count;
  const gossamer_tensor* extras;  // GOSSAMER_F32: all extras that the server gave to gossamer_strategy()
  size_t extra_count;
  const gossamer_lots* lots;  // the copy used for the DP-SGD steps; null: gossamer_request.lots
} gossamer_result;

// Flags of gossamer_join(), gossamer_serve() and gossamer_simulate().
enum {
  GOSSAMER_EVALUATES = 1,  // the loop answers GOSSAMER_EVALUATE
};

// One client, server or simulation.
typedef struct gossamer_handle gossamer_handle;

// Returns the library's GOSSAMER_INTERFACE_MAJOR * 1000 + GOSSAMER_INTERFACE_MINOR.
int32_t gossamer_interface_version(void);

// Returns the message of this thread's last error, valid until its next error; never null.
const char* gossamer_last_error(void);
// These return the last error's code ("setting", "unset", "tensor", "gradient" or "differs") and
// its subject: the setting, tensor, or term in which a peer differs. Both are "" for an error without a code.
const char* gossamer_last_error_code(void);
const char* gossamer_last_error_subject(void);

// Opens a client of the server at server.connect, which sends it the run's settings. `settings` are
// "NAME=VALUE" strings, or "config=FILE" for a configuration file; a later one overrides an earlier one.
// Returns at once; after an error *handle is null. A thread of the library keeps the connection alive, so
// training may take any time.
gossamer_status gossamer_join(const char* const* settings, size_t count, uint32_t flags,
                              gossamer_handle** handle);
// Opens a server at server.listen, with arguments as for gossamer_join(). The declared tensors are the
// initial model, unless model.initial names a file with the same tensors. The run goes on in a thread of the
// library, writes a run folder, and waits for the loop only during an evaluation. server.status_listen is
// refused, since only the program has the status page.
gossamer_status gossamer_serve(const char* const* settings, size_t count, uint32_t flags,
                               gossamer_handle** handle);
// Opens a simulation of a server and all its clients, or of peers, in virtual time. Client k has examples[k]
// examples, and skips its rounds without a request if that is 0. `clients` is data.clients. Settings of
// addresses and security are ignored. Virtual time follows the results' `samples` if the first has them, and
// otherwise `examples` and the client.* settings; named metrics count in bytes_up.
//
// Several requests are open at once: run.threads + 1, or up to 64 if the model is small. Load and answer them
// by their ids; no result depends on the order. A straggler may be asked for a round again, with its newer
// state. A resumed run has all clients again, also those that failed, so its cohorts may differ.
gossamer_status gossamer_simulate(const char* const* settings, size_t count, uint32_t flags,
                                  const int64_t* examples, size_t clients, gossamer_handle** handle);

// Prepares a simulation for a loop that trains many clients at once. Call it before answering
// GOSSAMER_DECLARE. The simulation keeps at least `open` requests open if it can. A request may be answered
// without gossamer_load(), for a loop that has loaded another one with the same `model_checksum`.
//
// Unless `size` is 0, requests to train come in batches of one round and one model. A batch comes once it has
// `size` requests or the run needs one of its answers, and it is complete when no further request waits.
gossamer_status gossamer_batch(gossamer_handle* handle, size_t size, size_t open);

// Waits for a request, without a limit if timeout_ms is negative. The last request must have been answered,
// failed or cancelled; in a simulation that holds only for GOSSAMER_DECLARE. Any error but
// GOSSAMER_ERROR_CALL is final, and later calls repeat it.
gossamer_status gossamer_next(gossamer_handle* handle, int32_t timeout_ms, const gossamer_request** request);

// Copies the request's model into the `data` of these tensors. Frozen ones are not written and may be left
// out. After an error nothing is written.
gossamer_status gossamer_load(gossamer_handle* handle, uint64_t request, const gossamer_tensor* tensors,
                              size_t count);

// Begins a step of DP-SGD: draws each of the client's examples with the sampling rate. `indices` has room for
// `examples` numbers, and gets *count of them, possibly none. Keep them secret.
gossamer_status gossamer_draw_lot(gossamer_lots* lots, size_t examples, int64_t* indices, size_t* count);
// Ends a step of DP-SGD, even for an empty lot. Adds noise to `sum`, the lot's summed clipped gradients (all
// trained values, in any order), and divides by the lot size. An update before the last step is not sent, and
// gives GOSSAMER_ERROR_CONFIG. After gossamer_fail() or gossamer_skip(), zeros are sent without noise.
gossamer_status gossamer_add_noise(gossamer_lots* lots, float* sum, size_t count);

// Answers a request. After GOSSAMER_ERROR_CALL, _TENSOR or _VALUE nothing is sent and the request stays open.
// A private run does not return _VALUE for training: it logs the message and goes on as after
// gossamer_fail().
gossamer_status gossamer_answer(gossamer_handle* handle, uint64_t request, const gossamer_result* result);

// Calls gossamer_answer() for each request and its result in turn, up to the first error, and sets *answered
// to the number of those before it. It saves calls in a language in which they are slow.
gossamer_status gossamer_answer_all(gossamer_handle* handle, const uint64_t* requests,
                                    const gossamer_result* const* results, size_t count, size_t* answered);

// Reports that the loop cannot answer. A client sends the reason to the server and is excluded from the run,
// and a server ends. Peers that all-reduce cannot go on without a failed one. In a private run a client that
// fails to train keeps the reason to itself, sends zeros with noise, and stays.
gossamer_status gossamer_fail(gossamer_handle* handle, uint64_t request, const char* reason);

// Answers a client's GOSSAMER_TRAIN without an update, or its GOSSAMER_EVALUATE without metrics. The client
// stays in the run. In a private run it sends zeros with noise, and under a secure sum it counts as lost in
// this round. `state` is as in gossamer_result. `error` is null, or says why the work has failed: it is
// logged, and a simulated client that is not private is excluded once its training has failed
// cohort.max_failures times in a row.
gossamer_status gossamer_skip(gossamer_handle* handle, uint64_t request, const char* error, const void* state,
                              size_t state_size);

// Sets *called_off to 1 if the request is cancelled, because nobody waits for the answer any more, and else
// to 0. It is cheap enough for each step. The answer to a cancelled request is ignored, but a simulation
// still needs gossamer_answer() or gossamer_fail() to free the request's memory.
gossamer_status gossamer_called_off(gossamer_handle* handle, uint64_t request, int32_t* called_off);

// Gets the run's value of a setting, from GOSSAMER_DECLARE on. It is valid until gossamer_close().
// Settings whose names begin with "app." are your own, and the name "app." gives a JSON object of them all.
// "site.questions" gives the names that the site's policy lets your loop answer, as JSON; null allows all.
gossamer_status gossamer_setting(gossamer_handle* handle, const char* key, const char** value);

// Gets a file descriptor for poll() and select(), which is readable while a request or an error waits for
// gossamer_next(). Do not read or close it. A client has none.
gossamer_status gossamer_descriptor(gossamer_handle* handle, int32_t* descriptor);

// Ends a server or simulation early with a checkpoint, or lets a client leave. Returns at once. Go on calling
// gossamer_next() until GOSSAMER_FINISHED, and answer the requests that are not cancelled.
//
// A synchronous simulation ends at once if no client's state or residual has changed in the open round.
// Otherwise the loop completes that round, and peers complete the rounds that they were granted. If a
// server's evaluation is cancelled, its round has no test metrics.
gossamer_status gossamer_stop(gossamer_handle* handle);

// After a simulation's GOSSAMER_FINISHED: gets the last gossamer_result.state of the first client from
// *client on that has one, and sets *client to its id. *size is 0 if there is none. The bytes are valid until
// the next call of this function.
gossamer_status gossamer_next_state(gossamer_handle* handle, int64_t* client, const void** state,
                                    size_t* size);

// Cancels all requests, leaves or stops a run that is not over, waits for its end, and frees the handle,
// which may be null.
void gossamer_close(gossamer_handle* handle);

// The `parts` of gossamer_strategy().
enum { GOSSAMER_PLANS = 1, GOSSAMER_AGGREGATES = 2, GOSSAMER_UPDATES = 4 };
// GOSSAMER_PLAN_EVALUATION comes before the clients evaluate, and is answered like GOSSAMER_PLAN.
enum { GOSSAMER_PLANS_EVALUATIONS = 8 };

// Lets the loop of a server or simulation make the decisions of synchronous rounds (docs/strategies.md). Call
// it before answering GOSSAMER_DECLARE. `extras` are GOSSAMER_F32 tensors that each client sends beside its
// update; only their names and shapes are read. The run waits for the answer to each of the following
// requests but the first, which is gossamer_decide() or gossamer_fail(). gossamer_stop() then cancels
// nothing.
//
//   GOSSAMER_RESTORED     A resumed run has this `state` of the strategy in its checkpoint.
//   GOSSAMER_PLAN         `text` is a JSON array of the clients that may train. Answer with `orders`.
//   GOSSAMER_AGGREGATE    `text` is a JSON array with "client", "weight", "samples" and "metrics" of each
//                         update. Answer with the round's update as `values`.
//   GOSSAMER_UPDATE       Vector 0 is the round's update. `text` is a JSON object with the "clients" and the
//                         "weight" behind it, unless the run is private. Answer with the next model as
//                         `values`. Only its parameters are read; buffers get their update.
//   GOSSAMER_AFTER_ROUND  `text` is the round's line of metrics.jsonl; in a private run only "round",
//                         "epsilon" and "test_*". Answer with `state` and `ends_run`.
//
// Their `tensors` include the extras, with "gossamer.extra/" before their names. A vector has the values of
// these tensors one after another, as floats. A server that resumes from its journal repeats the requests
// since its checkpoint, and needs the same answers.
gossamer_status gossamer_strategy(gossamer_handle* handle, uint32_t parts, const gossamer_tensor* extras,
                                  size_t extra_count);

// Copies a vector of a strategy's request: an update by its index, or GOSSAMER_MODEL, which GOSSAMER_PLAN
// does not have.
gossamer_status gossamer_vector(gossamer_handle* handle, uint64_t request, int64_t index, float* values,
                                size_t count);
enum { GOSSAMER_MODEL = -1 };

// A client that trains in this round. Orders with the same `settings` pointer and size share one copy.
typedef struct gossamer_order {
  int64_t client;
  const void* settings;  // at most 256 MiB, plus 8 bytes per value of the model
  size_t settings_size;
} gossamer_order;

// The answer to a strategy's request. Set unused fields to 0.
typedef struct gossamer_decision {
  size_t size;  // sizeof(gossamer_decision)
  const gossamer_order* orders;
  size_t order_count;
  const float* values;
  size_t value_count;
  const void* state;  // the strategy's state, for this round's checkpoint
  size_t state_size;
  int32_t ends_run;
  double timeout_s;  // for GOSSAMER_ASK; 0: until each site has answered or is lost
} gossamer_decision;

// Answers a strategy's request or GOSSAMER_ASK. After GOSSAMER_ERROR_CALL or _VALUE the request stays open.
gossamer_status gossamer_decide(gossamer_handle* handle, uint64_t request, const gossamer_decision* decision);

// Switches a server or client to federated analytics, without a model (docs/questions.md). Call it before the
// first gossamer_next(), and answer GOSSAMER_DECLARE without tensors. Questions and answers are bytes, 1 GiB
// at most.
//
// The server gets GOSSAMER_ASK once its sites have connected, and again with their answers. `text` is a JSON
// object with the connected "clients", and the "answers" as pairs of a client and a length; `settings` has
// their bytes one after another. Call gossamer_decide() with the next questions as `orders`, or with none to
// end the run. A site gets GOSSAMER_QUESTION with the bytes in `settings`, and calls gossamer_reply().
gossamer_status gossamer_questions(gossamer_handle* handle);
gossamer_status gossamer_reply(gossamer_handle* handle, uint64_t request, const void* answer, size_t size);

// The levels of the log.
enum { GOSSAMER_LOG_DEBUG = 0, GOSSAMER_LOG_INFO = 1, GOSSAMER_LOG_WARNING = 2, GOSSAMER_LOG_ERROR = 3 };
// Receives one line of the log.
typedef void (*gossamer_log_function)(void* context, int32_t level, const char* line);
// Sends the log of all handles to this function; null discards it. The function is called for one line at a
// time, from any thread, and must not call the library. By default all levels but GOSSAMER_LOG_DEBUG go to
// standard error.
void gossamer_set_log(gossamer_log_function function, void* context);

// A string that one of the following functions returns is valid until the thread's next call of the same
// function.

// Queues the log for gossamer_next_log(), in place of gossamer_set_log(), so that the library never calls
// back. The queue has the newest 10,000 lines of this level or higher.
void gossamer_keep_log(int32_t least_level);
// Returns the oldest queued line, or null if there is none. Sets *level unless `level` is null.
const char* gossamer_next_log(int32_t* level);

// A compressor for one sender's series of updates, outside a run: any method of compression.up but auto.
typedef struct gossamer_compressor gossamer_compressor;

// Opens a compressor with the compression.* settings and run.seed, for tensors as in GOSSAMER_DECLARE. Their
// `data` is not read.
gossamer_status gossamer_compressor_open(const char* const* settings, size_t count,
                                         const gossamer_tensor* tensors, size_t tensor_count,
                                         gossamer_compressor** compressor);
// Compresses an update. `round`, from 1, selects the random draws and the step of a schedule. Only esgd needs
// the training `loss`; other methods accept NaN. Updates the residual, except after GOSSAMER_ERROR_CALL,
// _TENSOR or _VALUE. The bytes are valid until the compressor's next gossamer_encode() or its close.
gossamer_status gossamer_encode(gossamer_compressor* compressor, const gossamer_tensor* tensors, size_t count,
                                int64_t round, double loss, const void** bytes, size_t* size);
// Decompresses into the tensors. Invalid bytes give GOSSAMER_ERROR_VALUE, and nothing is written.
gossamer_status gossamer_decode(gossamer_compressor* compressor, const void* bytes, size_t size,
                                const gossamer_tensor* tensors, size_t count);
// Gets the sender's residual and other state, which is zero at first and empty if the method has none. The
// caller may read and write these floats until the compressor is closed.
gossamer_status gossamer_compressor_state(gossamer_compressor* compressor, float** state, size_t* count);
// Frees the compressor, which may be null.
void gossamer_compressor_close(gossamer_compressor* compressor);

// Runs `gossamer account`, with its flags as "NAME=VALUE" strings, such as "sampling_rate=0.01". The JSON
// object has "epsilon" (null if infinite), "delta", "noise_multiplier", "steps" and the lines of an
// "explanation".
gossamer_status gossamer_account(const char* const* settings, size_t count, const char** json);

// Runs `gossamer keygen`, which makes the missing key pairs of a server and its clients in a folder. The JSON
// object has the number of pairs "made", and the settings of the "server" and of each of the "clients". For
// secure aggregation it has the path of the "roster", and those of the clients' "signing_keys".
gossamer_status gossamer_keygen(const char* folder, int64_t clients, const char** json);

// Runs `gossamer check`, `enrol`, `admit`, `revoke` or `audit`, with the words after its name, and
// with settings as for gossamer_join(). Gets the lines that it prints, also after an error.
gossamer_status gossamer_command(const char* name, const char* const* words, size_t word_count,
                                 const char* const* settings, size_t count, const char** output);

// Gets part of `gossamer list --json`: the settings under "keys", the "registries" of methods, and
// Gossamer's "version". Each setting also has its "use" with a loop of your own: "honoured", "advice",
// "limited" or "built_in".
gossamer_status gossamer_list(const char** json);

// A data-parallel peer: one of data.clients processes that train copies of one model, and may fail and join
// (docs/data_parallel.md). The rules for handles hold for it too.
//
// Call gossamer_peer_open(), and gossamer_peer_wait() until the peer has joined. For each step, call
// gossamer_peer_start() with the gradients, gossamer_peer_wait(), gossamer_peer_load() and your optimizer.
// With local steps, make client.local_steps steps before each start. At the end call gossamer_peer_leave(),
// gossamer_peer_wait() and gossamer_peer_close().
typedef struct gossamer_peer gossamer_peer;

// What gossamer_peer_wait() reports. GOSSAMER_PEER_ADOPTED inside a step drops the all-reduce that was
// started: start it again, with the weight 0.
typedef int32_t gossamer_event;
enum {
  GOSSAMER_PEER_WAITS = 0,    // the timeout has passed without an event
  GOSSAMER_PEER_JOINED = 1,   // the peer is a member, and its own model is the group's
  GOSSAMER_PEER_ASKED = 2,    // a newcomer needs the state: call gossamer_peer_give(), and wait again
  GOSSAMER_PEER_ADOPTED = 3,  // the peer is a member: call gossamer_peer_load(), and take `state`
  GOSSAMER_PEER_SUMMED = 4,   // the all-reduce counts for all members: call gossamer_peer_load()
  GOSSAMER_PEER_LEFT = 5,     // after gossamer_peer_leave(): no other peer needs this process any more
};

// An event with its details. It belongs to the peer, and is valid until its next gossamer_peer_wait(),
// _start() or _close().
typedef struct gossamer_news {
  gossamer_event event;
  const void* state;  // _ADOPTED: the state from gossamer_peer_give(); _SUMMED: see gossamer_peer_end()
  size_t state_size;
  int64_t members;              // _SUMMED: the number of peers in the all-reduce
  const uint8_t* has_gradient;  // _SUMMED: per declared tensor, 1 if any peer had a gradient
  // The next fields are for _SUMMED.
  const uint8_t* ranks;  // per client.id: 0 if absent, 1 if its weight was 0, and 2 otherwise
  int32_t is_void;       // the all-reduce is discarded; see gossamer_peer_end()
} gossamer_news;

// A peer's part in an all-reduce. `model` and `gradients` have a pointer per declared tensor, in that order
// and of its type and shape. `terms` are lines of "NAME = VALUE" that must be equal at all peers, or null. A
// peer whose terms differ is refused with that NAME.
typedef struct gossamer_step {
  size_t size;             // sizeof(gossamer_step)
  void* const* model;      // the tensors' values; null for frozen tensors
  void* const* gradients;  // null for a tensor without a gradient; not read with local steps
  double weight;           // in the mean, such as the number of examples; 0: the peer only receives
  double loss;             // only esgd needs it; otherwise it may be NaN
  const char* terms;       // for this step, such as the learning rate; not compared with local steps
  int32_t is_void;         // discards the all-reduce, as in gossamer_peer_end()
} gossamer_step;

// Opens peer client.id, whose rendezvous is at server.connect. The peer hosts the rendezvous whenever it can
// bind that address. Takes settings as gossamer_join() does, tensors as GOSSAMER_DECLARE does, and `terms` as
// gossamer_step does. Returns at once; the first gossamer_peer_wait() begins to join. Unless
// topology.min_peers is given, the group needs a majority of its last members.
gossamer_status gossamer_peer_open(const char* const* settings, size_t count, const gossamer_tensor* tensors,
                                   size_t tensor_count, const char* terms, gossamer_peer** peer);
// Waits for an event, without a limit if timeout_ms is negative. Any error but GOSSAMER_ERROR_CALL is final.
gossamer_status gossamer_peer_wait(gossamer_peer* peer, int32_t timeout_ms, const gossamer_news** news);
// Begins an all-reduce of the gradients and the buffers' changes, or with local steps of the model's changes.
// After GOSSAMER_ERROR_VALUE nothing is sent, and those changes are undone.
gossamer_status gossamer_peer_start(gossamer_peer* peer, const gossamer_step* step);
// Answers GOSSAMER_PEER_ASKED with the model and the loop's own state, such as its optimizer's.
gossamer_status gossamer_peer_give(gossamer_peer* peer, void* const* model, const void* state, size_t size);
// Writes the group's values into the model, and the mean into each gradient that has_gradient names. Call it
// once after GOSSAMER_PEER_ADOPTED or _SUMMED. `gradients` may be null if there is none.
gossamer_status gossamer_peer_load(gossamer_peer* peer, void* const* model, void* const* gradients);
// Gets the state of server.optimizer for a checkpoint. It is empty before the first step, and valid until the
// next call.
gossamer_status gossamer_peer_save(gossamer_peer* peer, const float** state, size_t* count);
// Restores the state that gossamer_peer_save() gave. Call it before the first gossamer_peer_wait().
gossamer_status gossamer_peer_restore(gossamer_peer* peer, const float* state, size_t count);
// Gets the value of a setting. It is valid until gossamer_peer_close().
gossamer_status gossamer_peer_setting(gossamer_peer* peer, const char* key, const char** value);
// Leaves the group. Wait for GOSSAMER_PEER_LEFT afterwards, since the others may need its rendezvous.
gossamer_status gossamer_peer_leave(gossamer_peer* peer);
// Leaves at once, and frees the peer, which may be null.
void gossamer_peer_close(gossamer_peer* peer);

// A peer whose all-reduces run while it computes. In place of gossamer_peer_start(), call
// gossamer_peer_add() for each bucket in the order of their indices, and then gossamer_peer_end(). With local
// steps a bucket is a fragment (algorithm.diloco.fragments), and an all-reduce has one; they take turns.
// Gradients that are not finite reach all peers; with compression that tensor's mean is then NaN.
typedef struct gossamer_bucket {
  size_t size;  // sizeof(gossamer_bucket)
  int64_t index;
  // A pointer per declared tensor; only this bucket's are read. Gradients may be null, and must stay valid
  // until GOSSAMER_PEER_SUMMED or _ADOPTED. With local steps they are the parameters, and are read at once.
  void* const* tensors;
  double weight;  // this field and the following must be equal for all buckets of an all-reduce
  double loss;
  double scale;           // the loss scale of mixed precision, or 1; residuals are kept unscaled
  int32_t is_overlapped;  // local steps go on until gossamer_peer_load(), which keeps half of their effect
} gossamer_bucket;

// Like gossamer_peer_open(), but for buckets of about `bucket_bytes`. Give the tensors without buffers, in
// the order of the forward pass. A new group takes the state of the peer with the most completed
// `all_reduces`.
gossamer_status gossamer_peer_open_buckets(const char* const* settings, size_t count,
                                           const gossamer_tensor* tensors, size_t tensor_count,
                                           const char* terms, size_t bucket_bytes, int64_t all_reduces,
                                           gossamer_peer** peer);
// Gets the bucket of each declared tensor, or -1 if it is frozen. Valid until gossamer_peer_close().
gossamer_status gossamer_peer_buckets(gossamer_peer* peer, const int32_t** buckets);
gossamer_status gossamer_peer_add(gossamer_peer* peer, const gossamer_bucket* bucket);
// Completes the all-reduce. All peers give `size` bytes, such as their buffers, and get those of the lowest
// member. If any sets `is_void`, gossamer_peer_load() changes nothing, and residuals stay as they were.
gossamer_status gossamer_peer_end(gossamer_peer* peer, const void* bytes, size_t size, int32_t is_void,
                                  const char* terms);
// Between all-reduces, for any peer: asks for the group's state again. Wait for GOSSAMER_PEER_ADOPTED, which
// comes at the others' next all-reduce, or for _JOINED if no other peer has it.
gossamer_status gossamer_peer_refresh(gossamer_peer* peer);

// A rendezvous for data-parallel peers, hosted without a peer. It runs on a thread of the library, stores
// nothing, and serves one group after the other.
typedef struct gossamer_meeting gossamer_meeting;
// Opens a rendezvous at server.listen. Takes settings as gossamer_join() does.
gossamer_status gossamer_meeting_open(const char* const* settings, size_t count, gossamer_meeting** meeting);
// Closes the rendezvous, which may be null.
void gossamer_meeting_close(gossamer_meeting* meeting);

// One stage of a pipeline (docs/pipelines.md). The library runs the schedule, the connections and the
// optimizer, and calls gossamer_stages.function for the rest.
typedef struct gossamer_stage {
  // GOSSAMER_F32 tensors, sorted by role, with names that no other stage has. `data` is not read.
  const gossamer_tensor* tensors;
  size_t tensor_count;
  int64_t outputs;  // floats per example
} gossamer_stage;

// What a stage is asked to do. Each task lists the fields that it reads, and after the arrow those that the
// function fills.
typedef int32_t gossamer_stage_task;
enum {
  // Makes a stage, with initial weights that depend on the seed alone: seed -> values, gradient.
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

// The arguments and results of one call of gossamer_stages.function.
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
  int64_t* labels;  // 8 arbitrary bytes per label
  double share;
  double loss;
  double accuracy;
  // The stage's tensors one after another, and room for the gradients of its parameters. They are the
  // caller's, and must last until gossamer_pipeline() returns. Between calls the library updates the values
  // and clears the gradients to -0.0. A step skips a tensor whose gradient is still -0.0 throughout. With
  // pipedream, `values` has the stashed weights during a backward pass.
  float* values;
  float* gradient;
  int32_t stop;
  int64_t last_round;  // run.rounds
  const char* text;    // after a failure the function may set the reason here
} gossamer_stage_call;

// A model as a list of stages. It describes all of them, but a process makes only those that
// GOSSAMER_STAGE_OPEN asks for.
typedef struct gossamer_stages {
  size_t size;  // sizeof(gossamer_stages)
  const gossamer_stage* stages;
  size_t stage_count;
  int64_t inputs;  // input values per example
  int32_t reads_tokens;
  int64_t labels;  // labels per example
  // The number of training examples per pipeline. In a run over the network, a process gives only its own.
  const int64_t* examples;
  size_t pipelines;
  int64_t test_examples;
  // Returns 0 on success; any other value fails the run. It is called on the thread of gossamer_pipeline(),
  // and must ignore unknown tasks.
  int32_t (*function)(void* context, gossamer_stage_call* call);
  void* context;
} gossamer_stages;

// The `part` of gossamer_pipeline().
enum {
  GOSSAMER_PIPELINE_SIMULATE = 0,  // all stages, in virtual time
  GOSSAMER_PIPELINE_SERVE = 1,     // leads the run at server.listen, tests, and writes the results
  GOSSAMER_PIPELINE_JOIN = 2,      // stage client.id, of the run at server.connect
};
// Runs a pipeline to its end. Takes settings as gossamer_join() does. *folder is the run folder, and is empty
// in a process that writes no results.
gossamer_status gossamer_pipeline(const char* const* settings, size_t count, int32_t part,
                                  const gossamer_stages* model, const char** folder);

// NOLINTEND(readability-identifier-naming)
#ifdef __cplusplus
}
#endif

#endif
