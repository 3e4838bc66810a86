#pragma once

#include "engine/method_notices.h"
