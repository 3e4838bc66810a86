#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string>

#include "cli/fleet/status_page.h"
#include "core/error.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

StatusBoard::Status some_status() {
  StatusBoard board(3, 10);
  board.joined(0);
  board.joined(2);
  board.registered(0, {600, 4, 2'000'000'000});
  board.registered(2, {1e300, 0, UINT64_MAX});
  board.asked(0, 10);
  board.answered(0, {1, 5000, 600}, 12);
  board.dropped_frame();
  board.refused(2, "<script>alert(1)</script>\"\xff");
  board.left(2, "its disk is <b>full</b>");
  for (Round round = 1; round <= 2; ++round) {
    RoundMetrics metrics;
    metrics.round = round;
    metrics.test_accuracy = 0.25 * static_cast<double>(round);
    metrics.bytes_up = 5000;
    board.recorded(metrics);
  }
  return board.status();
}

TEST(StatusPage, ShowsTheRunAndItsClients) {
  const std::string html = status_html("my <run>", some_status());
  EXPECT_THAT(html, HasSubstr("<h1>my &lt;run&gt;</h1>"));
  EXPECT_THAT(html, HasSubstr("<b>2 / 10</b>round"));
  EXPECT_THAT(html, HasSubstr("<b>50.00%</b>test accuracy"));
  EXPECT_THAT(html, HasSubstr("<b>1 / 3</b>clients connected"));
  EXPECT_THAT(html, HasSubstr("<polyline"));
  EXPECT_THAT(html, HasSubstr("<td>connected</td><td>600</td><td>4</td><td>2.00 GB</td><td>300</td>"));
}

TEST(StatusPage, LeavesTheTextOfClientsText) {
  const StatusBoard::Status status = some_status();
  EXPECT_THAT(status_html("run", status), HasSubstr("its disk is &lt;b&gt;full&lt;/b&gt;"));
  StatusBoard::Status other = status;
  other.clients[2].last_word = "<script>alert(1)</script>\"\xff";
  EXPECT_THAT(status_html("run", other), Not(HasSubstr("<script")));
  EXPECT_THAT(status_json("run", other),
              HasSubstr("\"last_word\":\"<script>alert(1)</script>\\\"\xEF\xBF\xBD\""));
}

TEST(StatusPage, NamesWhoIsSlowAwayOrDropped) {
  StatusBoard board(7, 10);
  board.expect_absence([](ClientId client, Seconds) { return client == 5 ? 60.0 : 0.0; });
  for (ClientId client = 0; client < 7; ++client) {
    board.joined(client);
    board.asked(client, 10);
  }
  for (const auto& [client, at] : {std::pair{0, 11.0}, {1, 11.5}, {2, 14.0}})
    board.answered(client, {1, 5, 6}, at);
  board.called_off(3, 15);
  board.dropped(4);
  board.called_off(5, 15);
  board.left(6, "gone");
  board.name_straggler("client 2");
  const std::string html = status_html("run", board.status());
  for (const char* line : {"straggler:</b> client 2<", "2 slow:</b> 2, 3<", "1 dropped:</b> 4<",
                           "1 away:</b> 5<", "1 offline:</b> 6<"})
    EXPECT_THAT(html, HasSubstr(line));
  EXPECT_THAT(status_json("run", board.status()),
              HasSubstr(R"("client":4,"here":true,"state":"dropped","updates":0,"late":0,"dropouts":1)"));
}

TEST(StatusPage, DrawsTheMetricOfTheRun) {
  StatusBoard board(1, 10);
  board.follow({.name = "auc"});
  RoundMetrics metrics;
  metrics.round = 1;
  metrics.measures.auc = 0.75;
  board.recorded(metrics);
  StatusBoard::Status status = board.status();
  EXPECT_THAT(status.followed, ::testing::ElementsAre(std::pair<Round, double>{1, 0.75}));
  EXPECT_THAT(status_html("run", status), HasSubstr("test AUC</span>"));
  status.metric.name = "<dice>";
  EXPECT_THAT(status_html("run", status), HasSubstr("&lt;dice&gt;</span>"));
}

TEST(StatusPage, CountsForPrometheus) {
  const std::string text = status_for_prometheus(some_status());
  EXPECT_THAT(text, HasSubstr("# TYPE gossamer_round gauge\ngossamer_round 2\n"));
  EXPECT_THAT(text, HasSubstr("gossamer_received_bytes_total 10000\n"));
  EXPECT_THAT(text, HasSubstr("gossamer_refused_updates_total 1\n"));
  EXPECT_THAT(text, HasSubstr("gossamer_dropped_frames_total 1\n"));
}

TEST(StatusBoard, ThinsALongRunsCurve) {
  StatusBoard board(1, 5000);
  for (Round round = 1; round <= 5000; ++round) {
    RoundMetrics metrics;
    metrics.round = round;
    metrics.test_accuracy = 0.5;
    board.recorded(metrics);
  }
  const auto points = board.status().accuracy;
  EXPECT_LE(points.size(), 1000U);
  EXPECT_GE(points.size(), 500U);
  EXPECT_EQ(points.front().first, 1);
  for (std::size_t i = 1; i < points.size(); ++i) EXPECT_LE(points[i].first - points[i - 1].first, 20);
  EXPECT_EQ(points.back().first, 5000);
}

// The whole response of a server on loopback that this test has started.
std::string ask(const StatusServer& server, const std::string& request) {
  const std::string url = server.url();
  const int port = std::stoi(url.substr(url.rfind(':') + 1));
  const int connection = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  EXPECT_EQ(connect(connection, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  EXPECT_EQ(write(connection, request.data(), request.size()), static_cast<ssize_t>(request.size()));
  std::string response;
  char part[4096];
  for (ssize_t got = 0; (got = read(connection, part, sizeof part)) > 0;)
    response.append(part, static_cast<std::size_t>(got));
  close(connection);
  return response;
}

TEST(StatusServer, AnswersAndGoesOn) {
  const StatusServer server("127.0.0.1:0", false,
                            [](std::string_view path) { return status_page(path, "run", some_status()); });
  EXPECT_THAT(server.url(), StartsWith("http://127.0.0.1:"));
  const std::string page = ask(server, "GET /?now HTTP/1.1\r\nHost: localhost\r\n\r\n");
  EXPECT_THAT(page, StartsWith("HTTP/1.1 200 OK\r\n"));
  EXPECT_THAT(page, HasSubstr("Content-Type: text/html; charset=utf-8\r\n"));
  EXPECT_THAT(page, HasSubstr("</html>"));
  EXPECT_THAT(ask(server, "GET /metrics HTTP/1.0\r\n\r\n"), HasSubstr("\ngossamer_round 2\n"));
  EXPECT_THAT(ask(server, "GET /other HTTP/1.1\r\n\r\n"), StartsWith("HTTP/1.1 404"));
  EXPECT_THAT(ask(server, "DELETE / HTTP/1.1\r\n\r\n"), StartsWith("HTTP/1.1 405"));
  EXPECT_THAT(ask(server, "nonsense\r\n\r\n"), StartsWith("HTTP/1.1 400"));
  const auto with_cookie = [&](std::size_t bytes) {
    return ask(server, "GET / HTTP/1.1\r\nCookie: " + std::string(bytes, 'x') + "\r\n\r\n");
  };
  EXPECT_THAT(with_cookie(20'000), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(with_cookie(300'000), StartsWith("HTTP/1.1 431"));
  EXPECT_THAT(ask(server, "PUT / HTTP/1.1\r\nContent-Length: 2000000\r\n\r\n" + std::string(2'000'000, 'x')),
              StartsWith("HTTP/1.1 405"));
  EXPECT_THAT(ask(server, "GET / HTTP/1.1\r\n\r\n"), StartsWith("HTTP/1.1 200")) << "after all of these";
}

TEST(StatusServer, AnswersOnlyUnderTheNamesOfThisMachine) {
  const auto page = [](std::string_view path) { return status_page(path, "run", some_status()); };
  const auto under = [](const StatusServer& server, const std::string& host) {
    return ask(server, "GET / HTTP/1.1\r\nHost: " + host + "\r\n\r\n");
  };
  const StatusServer server("127.0.0.1:0", false, page);
  for (const char* host : {"localhost", "LocalHost:81", "127.0.0.1:1", "127.3.2.1", "[::1]", "[::1]:9"})
    EXPECT_THAT(under(server, host), StartsWith("HTTP/1.1 200")) << host;
  for (const char* host : {"a.test", "localhost.a.test:80", "127.0.0.1.a.test", "192.0.2.1", "[", "[::2]"})
    EXPECT_THAT(under(server, host), StartsWith("HTTP/1.1 403")) << host;
  EXPECT_THAT(under(StatusServer("127.0.0.1:0", true, page), "a.test"), StartsWith("HTTP/1.1 200"));
}

TEST(StatusServer, RefusesAddressesThatCannotBeMeant) {
  const auto start = [](const char* address) {
    const StatusServer server(address, false, [](std::string_view) { return std::nullopt; });
  };
  for (const char* address : {"8080", "127.0.0.1:", "127.0.0.1:99999", "nowhere:1", "0.0.0.0:0", "[::]:0"})
    EXPECT_THROW(start(address), ConfigError) << address;
  const StatusServer first("localhost:0", false, [](std::string_view) { return std::nullopt; });
  const std::string taken = first.url().substr(7);
  EXPECT_THROW(start(taken.substr(0, taken.size() - 1).c_str()), ConfigError);
}

}  // namespace
}  // namespace gossamer
