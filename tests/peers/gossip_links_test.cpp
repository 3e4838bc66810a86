#include "peers/coordinator/gossip_links.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(GossipLinks, LostPeersMayCutOthersOff) {
  const GossipLinks links(make_graph("ring", 7, 0, 1));
  EXPECT_THAT(links.smallest_part([](ClientId peer) { return peer != 0 && peer != 1; }), IsEmpty());
  EXPECT_THAT(links.smallest_part([](ClientId peer) { return peer != 2 && peer != 5; }), ElementsAre(3, 4));
}

TEST(GossipLinks, ALinkIsCutOnceBothEndsHaveLostIt) {
  GossipLinks links(make_graph("ring", 5, 0, 1));
  const auto all = [](ClientId) { return true; };
  EXPECT_FALSE(links.report_loss(0, 2)) << "no such link";
  EXPECT_FALSE(links.report_loss(0, 99));
  for (const ClientId neighbour : {1, 4}) EXPECT_TRUE(links.report_loss(neighbour, 0));
  EXPECT_FALSE(links.report_loss(1, 0));
  links.report_loss(0, 1);
  EXPECT_THAT(links.smallest_part(all), IsEmpty());
  links.report_loss(0, 4);
  EXPECT_THAT(links.smallest_part(all), ElementsAre(0));
}

}  // namespace
}  // namespace gossamer
