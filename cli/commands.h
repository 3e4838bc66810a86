#pragma once

#include "cli/command_line.h"

namespace gossamer {

// One function a command, each in the file of its name. They return the exit code and throw gossamer::Error.
int init_command(const CommandLine& line);  // in init/command.cpp
int partition_command(const CommandLine& line);
int simulate_command(const CommandLine& line);
int train_command(const CommandLine& line);
int server_command(const CommandLine& line);
int client_command(const CommandLine& line);
int clients_command(const CommandLine& line);  // in client.cpp
int second_server_command(const CommandLine& line);
int keygen_command(const CommandLine& line);
int site_command(const CommandLine& line);  // in fleet/site_commands.cpp
int evaluate_command(const CommandLine& line);
int predict_command(const CommandLine& line);
int edge_command(const CommandLine& line);
int exits_command(const CommandLine& line);
int export_command(const CommandLine& line);
int experiment_command(const CommandLine& line);  // in experiment/command.cpp
int pca_command(const CommandLine& line);
int account_command(const CommandLine& line);
int bench_command(const CommandLine& line);

}  // namespace gossamer
