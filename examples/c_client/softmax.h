// Multinomial logistic regression by minibatch SGD. It knows nothing of Gossamer.
#ifndef SOFTMAX_H
#define SOFTMAX_H

#include <stddef.h>
#include <stdint.h>

struct Model {
  size_t classes, features;
  float* weight;  // [classes, features]
  float* bias;    // [classes]
};

struct Examples {
  size_t count;
  float* features;  // [count, the model's features]
  size_t* labels;
};

struct Training {
  double rate;
  size_t batch_size;  // 0: all examples
  size_t epochs;
  size_t steps;  // 0: train for `epochs` epochs
  uint64_t seed;
};

// Returns the mean loss of the examples processed, each before its step, and their number in *samples.
double train(struct Model* model, const struct Examples* data, struct Training how, int64_t* samples);

#endif
