// Multinomial logistic regression by minibatch SGD. It knows nothing of Gossamer.
#ifndef SOFTMAX_H
#define SOFTMAX_H

#include <stddef.h>
#include <stdint.h>

struct model {
  size_t classes, features;
  float* weight;  // [classes, features]
  float* bias;    // [classes]
};

struct examples {
  size_t count;
  float* features;  // [count, the model's features]
  size_t* labels;
};

struct training {
  double rate;
  size_t batch_size;  // 0: all examples
  size_t epochs;
  size_t steps;  // 0: `epochs` decides
  uint64_t seed;
};

// Returns the mean loss of the examples processed, each before its step, and their number in *samples.
double train(struct model* model, const struct examples* data, struct training how, int64_t* samples);

#endif
