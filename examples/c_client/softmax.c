#include "softmax.h"

#include <math.h>
#include <stdlib.h>

#include "table.h"

static void shuffle(size_t* order, size_t count, uint64_t* state) {
  for (size_t left = count; left > 1; --left) {
    *state = *state * 6364136223846793005U + 1442695040888963407U;
    const size_t other = (size_t)(*state >> 32) % left, last = order[left - 1];
    order[left - 1] = order[other];
    order[other] = last;
  }
}

// Returns the example's loss, and writes its derivatives by the logits.
static double loss_of(const struct Model* model, const float* x, size_t label, double* errors) {
  double largest = -INFINITY, sum = 0;
  for (size_t c = 0; c < model->classes; ++c) {
    errors[c] = model->bias[c];
    for (size_t f = 0; f < model->features; ++f)
      errors[c] += (double)model->weight[c * model->features + f] * x[f];
    largest = fmax(largest, errors[c]);
  }
  for (size_t c = 0; c < model->classes; ++c) sum += exp(errors[c] - largest);
  const double log_sum = largest + log(sum), loss = log_sum - errors[label];
  for (size_t c = 0; c < model->classes; ++c) errors[c] = exp(errors[c] - log_sum) - (c == label);
  return loss;
}

// One step on these rows. Returns the sum of their losses.
static double step(struct Model* model, const struct Examples* data, const size_t* rows, size_t count,
                   double rate) {
  const size_t classes = model->classes, features = model->features;
  double* errors = allocate(count * classes, sizeof(double));
  double loss = 0;
  for (size_t i = 0; i < count; ++i)
    loss += loss_of(model, data->features + rows[i] * features, data->labels[rows[i]], errors + i * classes);
  for (size_t c = 0; c < classes; ++c) {
    for (size_t f = 0; f <= features; ++f) {  // the last one is the bias
      double sum = 0;
      for (size_t i = 0; i < count; ++i)
        sum += errors[i * classes + c] * (f < features ? data->features[rows[i] * features + f] : 1);
      float* value = f < features ? &model->weight[c * features + f] : &model->bias[c];
      *value -= (float)(rate * sum / (double)count);
    }
  }
  free(errors);
  return loss;
}

double train(struct Model* model, const struct Examples* data, struct Training how, int64_t* samples) {
  const size_t batch = how.batch_size == 0 || how.batch_size > data->count ? data->count : how.batch_size;
  const size_t per_epoch = (data->count + batch - 1) / batch;
  const size_t steps = how.steps > 0 ? how.steps : how.epochs * per_epoch;
  size_t* order = allocate(data->count, sizeof(size_t));
  for (size_t i = 0; i < data->count; ++i) order[i] = i;
  double loss = 0;
  *samples = 0;
  for (size_t s = 0; s < steps; ++s) {
    const size_t first = s % per_epoch * batch;
    const size_t count = data->count - first < batch ? data->count - first : batch;
    if (first == 0) shuffle(order, data->count, &how.seed);
    loss += step(model, data, order + first, count, how.rate);
    *samples += (int64_t)count;
  }
  free(order);
  return loss / (double)*samples;
}
