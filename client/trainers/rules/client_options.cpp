#include "client/trainers/rules/client_options.h"

#include "client/descriptions.h"
#include "core/optimizers/client_optimizer.h"
#include "core/optimizers/learning_rate.h"

namespace gossamer {

void add_client_options(OptionSchema& schema) {
  add_methods(schema, client_optimizers().describe(), Mode::training);
  schema.add(real_option("client.lr", 0.1,
                         "learning rate; if not set, 0.001 with adam, adamw, amsgrad and rmsprop, 0.002 with "
                         "adamax and nadam, 0.01 with adagrad, 1 with adadelta, "
                         "0.3 with fedsgd, 0.05 with dc_asgd, 0.0004 with diloco, and 0.1 times (1 - its "
                         "momentum) with eamsgd; a tenth of that with both model.initial and distillation.teacher")
                 .above(0).in(Mode::training));
  add_learning_rate_options(schema);
  schema.add(
      real_option("client.weight_decay", 0, "L2 penalty: this times the weights is added to their gradient")
          .at_least(0).in(Mode::training));
  schema.add(text_option("client.optimizer_state", "reset",
                         "the state of clients' optimizers, such as momentum: reset in each round, kept "
                         "between rounds, or at the server, which steps by fedsgd's mean gradient; if not set, "
                         "server with fedsgd, and keep with sync_sgd, local_sgd, diloco, pipeline.stages, "
                         "one client, and among peers whose rounds have one step")
                 .one_of({"reset", "keep", "server"})
                 .newer().in(Mode::advice | Mode::pipeline));
  schema.add(flag_option("client.decay_all", true,
                         "false: client.weight_decay leaves out biases and the parameters of norms")
                 .newer().in(Mode::training));
  schema.add(real_option("client.clip_gradients", 0,
                         "largest norm of a batch's gradient (with sync_sgd, of the peers' mean gradient), "
                         "to which longer ones are scaled down; 0: none")
                 .at_least(0)
                 .newer().in(Mode::advice));
  schema.add(
      text_option("client.class_weights", "",
                  "factors of the classes in the training loss, in their order, such as 1,5; balanced: "
                  "each client weights its own classes inversely to their sizes; empty: all 1")
          .newer().shared().in(Mode::training));
  schema.add(integer_option("client.batch_size", 10, "examples per step; 0: all examples of the client")
                 .at_least(0).in(Mode::training));
  schema.add(integer_option("client.micro_batch_size", 1000,
                            "a larger batch is computed in parts of this size, whose gradients are accumulated")
                 .at_least(1)
                 .at_most(1 << 20)
                 .newer().in(Mode::built_in));
  schema.add(flag_option("client.prefetch", true,
                         "a thread reads the next batch of a large data set during the current step")
                 .local().in(Mode::inputs));
  schema.add(
      integer_option("client.local_epochs", 1, "passes over the client's examples per round").at_least(1)
          .in(Mode::training));
  schema.add(
      integer_option("client.local_steps", 0, "steps per round; 0: client.local_epochs decides").at_least(0)
          .in(Mode::training | Mode::data_parallel));
  add_augmentation_options(schema);
}

void add_augmentation_options(OptionSchema& schema) {
  schema.add(integer_option("client.random_crop", 0,
                            "random crop: training images are padded with a black border of this many pixels "
                            "and cropped to their size at a random place; 0: off")
                 .at_least(0)
                 .newer().in(Mode::training));
  schema.add(real_option("client.random_resized_crop", 0,
                         "pictures: training uses a random part of each image, with at least this fraction of "
                         "its area (usually 0.08) and proportions from 3:4 to 4:3; 0: off")
                 .at_least(0)
                 .at_most(1)
                 .newer().in(Mode::inputs));
  schema.add(flag_option("client.random_flip", false, "each training image is mirrored with probability 0.5")
                 .newer().in(Mode::training));
}

void add_device_option(OptionSchema& schema) {
  schema.add(text_option(
      "run.device", "cpu",
      "where the model trains and is evaluated: cpu, cuda (the GPU of the local rank or of client.id) or "
      "cuda:N; needs a libtorch with CUDA").in(Mode::split));
  schema.add(text_option("run.precision", "float32",
                         "the arithmetic of training on a GPU: tf32 rounds the factors of products, and bfloat16 "
                         "adds PyTorch's autocast")
                 .one_of({"float32", "tf32", "bfloat16"})
                 .local().in(Mode::split));
}

}  // namespace gossamer
