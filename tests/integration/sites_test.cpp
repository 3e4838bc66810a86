// Three sites with files of their own.
#include <gmock/gmock.h>

#include <fstream>

#include "integration/fleet.h"

namespace gossamer::testing {
namespace {

using ::testing::HasSubstr;

const Words kSiteKeys{"--data.dataset", "csv",      "--data.clients", "3", "--cohort.fraction", "1",
                      "--model.name",   "logistic", "--run.rounds",   "3", "--client.lr",       "0.5",
                      "--data.own",     "true"};

// Class 0, 1 or 2, by which third of the range `a` is in.
void write_site(const std::filesystem::path& file, int rows, int classes, bool other_order) {
  std::ofstream out(file);
  const char between = other_order ? ';' : ',';
  out << (other_order ? "b;a;label\n" : "a,b,label\n");
  for (int i = 0; i < rows; ++i) {
    const double a = (i % classes) / 3.0 + 0.1, b = (i % 7) / 7.0;
    out << (other_order ? b : a) << between << (other_order ? a : b) << between << i % classes << '\n';
  }
}

class Sites : public ::testing::Test {
 protected:
  Sites() {
    write_site(folder_ / "0.csv", 50, 3, false);
    write_site(folder_ / "1.csv", 100, 3, true);
    write_site(folder_ / "2.csv", 20, 2, false);
    write_site(folder_ / "test.csv", 60, 3, false);
  }
  std::unique_ptr<Process> start(const std::string& command, const std::string& file, const Words& keys) {
    return std::make_unique<Process>(
        Words{kProgram, command} + kSiteKeys + Words{"--data.path", (folder_ / file).string()} + keys,
        folder_ / (command + file + ".log"));
  }

  TemporaryFolder folder_;
  std::string address_ = "tcp://127.0.0.1:" + std::to_string(free_port());
};

TEST_F(Sites, EachTrainsOnAllOfItsFileButTheHeldOutPart) {
  const Words classes{"--data.classes", "3"};
  const auto server =
      start("server", "test.csv",
            classes + Words{"--server.listen", address_, "--run.out", (folder_ / "run").string()});
  std::vector<std::unique_ptr<Process>> clients;
  for (const std::string id : {"0", "1", "2"})
    clients.push_back(
        start("client", id + ".csv", classes + Words{"--server.connect", address_, "--client.id", id}));
  finish(*server, folder_ / "run");
  for (const auto& client : clients) EXPECT_EQ(client->wait(kLimit), 0) << client->output();
  std::ifstream metrics(folder_ / "run" / "metrics.jsonl");
  std::string last;
  for (std::string line; std::getline(metrics, line);) last = line;
  ASSERT_FALSE(last.empty());
  EXPECT_EQ(nlohmann::json::parse(last).at("samples"), 40 + 80 + 16) << last;
}

TEST_F(Sites, TheServerNeedsNoData) {
  const Words common{"--server.evaluate", "clients", "--data.classes", "3", "--data.columns", "a,b"};
  const Words to_server{"--server.listen", address_, "--run.out", (folder_ / "run").string()};
  const auto server = std::make_unique<Process>(Words{kProgram, "server"} + kSiteKeys + common + to_server,
                                                folder_ / "server.log");
  std::vector<std::unique_ptr<Process>> clients;
  for (const std::string id : {"0", "1", "2"})
    clients.push_back(
        start("client", id + ".csv", common + Words{"--server.connect", address_, "--client.id", id}));
  const auto summary = finish(*server, folder_ / "run");
  for (const auto& client : clients) EXPECT_EQ(client->wait(kLimit), 0) << client->output();
  EXPECT_EQ(summary.at("client_accuracy").size(), 3U);
  EXPECT_GT(summary.at("final_test_accuracy").get<double>(), 0.34);
}

// A site's missing values are filled by its own means, and its features scaled by those of all sites.
TEST_F(Sites, ShareAScaleAndFillGapsThemselves) {
  std::ofstream(folder_ / "2.csv", std::ios::app) << "NA,0.5,0\n0.1,?,1\n0.1,0.2,\n";
  const Words common{"--data.classes", "3", "--data.standardize", "shared", "--data.missing", "mean"};
  const std::filesystem::path out = folder_ / "run";
  const auto server =
      start("server", "test.csv", common + Words{"--server.listen", address_, "--run.out", out.string()});
  std::vector<std::unique_ptr<Process>> clients;
  for (const std::string id : {"0", "1", "2"})
    clients.push_back(
        start("client", id + ".csv", common + Words{"--server.connect", address_, "--client.id", id}));
  const auto summary = finish(*server, out);
  for (const auto& client : clients) EXPECT_EQ(client->wait(kLimit), 0) << client->output();
  EXPECT_THAT(clients[2]->output(), HasSubstr("2 of 44 values are missing"));
  EXPECT_GT(summary.at("final_test_accuracy").get<double>(), 0.34);
  // The server's file is test.csv: with the run's configuration its model knows new rows.
  std::ofstream(folder_ / "new.csv") << "b,a\n0.5,0.1\n,0.7\n";
  Process prediction(
      {kProgram, "predict", (out / "config.ini").string(), "--model", (out / "model.pt").string(), "--input",
       (folder_ / "new.csv").string(), "--out", (folder_ / "classes.csv").string()},
      folder_ / "predict.log");
  EXPECT_EQ(prediction.wait(kLimit), 0) << prediction.output();
  EXPECT_THAT(read_file(folder_ / "classes.csv"),
              ::testing::MatchesRegex("class,probability\n0,0[.0-9]+\n[12],0[.0-9]+\n"));
}

// The second lacks a class, and the third a category, has another one and further columns.
TEST_F(Sites, TakeOverWhatTheServersDataHas) {
  const auto write = [&](const std::string& name, const std::string& header,
                         const std::vector<std::string>& rows) {
    std::ofstream out(folder_ / name);
    out << header << '\n';
    for (int i = 0; i < 30; ++i) out << rows[static_cast<std::size_t>(i) % rows.size()] << '\n';
  };
  write("test.csv", "a,job,label", {"1,baker,0", "2,clerk,1", "3,smith,2"});
  write("0.csv", "a,job,label", {"1,baker,0", "2,clerk,1", "3,smith,2"});
  write("1.csv", "job,a,label", {"baker,1,0", "clerk,2,1"});
  write("2.csv", "label;job;a;note", {"0;baker;1;7", "1;clerk;2;8", "2;actor;3;9"});
  const auto server =
      start("server", "test.csv", {"--server.listen", address_, "--run.out", (folder_ / "run").string()});
  std::vector<std::unique_ptr<Process>> clients;
  for (const std::string id : {"0", "1", "2"})
    clients.push_back(start("client", id + ".csv", {"--server.connect", address_, "--client.id", id}));
  const auto summary = finish(*server, folder_ / "run");
  for (const auto& client : clients) EXPECT_EQ(client->wait(kLimit), 0) << client->output();
  EXPECT_THAT(clients[2]->output(),
              HasSubstr("none of the categories in data.columns: 10, such as 'job=actor'"));
  EXPECT_GT(summary.at("final_test_accuracy").get<double>(), 0.34);
}

TEST_F(Sites, OneThatKeepsToOtherClassesIsToldOfTheKey) {
  const auto server =
      start("server", "test.csv", {"--server.listen", address_, "--run.out", (folder_ / "run").string()});
  const auto client = start("client", "2.csv",
                            {"--server.connect", address_, "--data.classes", "2", "--data.columns", "a,b"});
  EXPECT_EQ(client->wait(kLimit), 2);
  EXPECT_THAT(client->output(), HasSubstr("data.classes = 2 here, 3 at the server"));
  server->signal(SIGTERM);
  server->wait(kLimit);
}

}  // namespace
}  // namespace gossamer::testing
