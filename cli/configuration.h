#pragma once

#include "engine/configuration.h"
