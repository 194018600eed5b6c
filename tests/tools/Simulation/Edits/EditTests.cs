using Membership.Tests;
using Xunit;

namespace Membership.Simulation.Edits;

/// <summary>Tests that commands and file edits stop nothing without a cause (I83), and let nothing be used twice (I84).</summary>
public sealed class EditTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Commands_and_edits_do_no_harm(bool hasFaults)
    {
        var runs = Enumerable.Range(1, SeedCount.Choose(20, 500)).Select(seed => EditSimulator.Run((ulong)seed, hasFaults, trace: null));

        Assert.All(runs, static run => Assert.True(run.Outcome == RunOutcome.Passed, $"{run.Seed}: {string.Join('\n', run.Violations)}"));
    }

    [Theory]
    [InlineData(59040982363826, false)]   // a node stops and leaves a held service and its mount running
    [InlineData(76637070483523, false)]   // a node in standby stops while the head of a group is held
    [InlineData(114408378457638, false)]   // a hold is released while its node departs
    [InlineData(192769006629715, false)]   // new settings make a resource the one that was just removed
    [InlineData(66126045831549, false)]   // a probe takes a predecessor for its heir
    [InlineData(173690439741540, false)]   // a restart waits for a held resource by way of its own earlier form
    [InlineData(159091602049206, false)]   // an heir starts on another node than the group that stops
    [InlineData(229751994426266, false)]   // a service runs in two forms, and its user stands on the earlier one
    [InlineData(28484755760085, false)]   // a restart is requested for a name that stands for another service until a rollback
    [InlineData(218520461813847, false)]   // a node stops while a removal is deferred there
    [InlineData(192796972187782, false)]   // a probe ends a pin while its node departs
    [InlineData(60107798110426, true)]   // a replacement is deferred, so what stands on it must not stop for the successor
    [InlineData(198228516099760, true)]   // a held resource is removed while its successor waits for it
    [InlineData(74184723553471, true)]   // the rename of a process is rolled back before a restarted keeper carries it out
    [InlineData(121493541218895, false)]   // new settings end the likeness of a resource to another that is still running
    [InlineData(904387168727, false)]   // a successor's probe finds its predecessor, while a second removal waits on another node
    [InlineData(232073511762870, false)]   // the same, for a mount under a hold
    [InlineData(18943681495748, false)]   // a resource is held and removed while it stops
    [InlineData(27963067466374, true)]   // a held clone gets new settings and then a new name, while one of its copies is inactive
    [InlineData(67658166390899, true)]   // the same, and the inactive copies inherit the hold
    [InlineData(225981689879682, false)]   // the same for an exclusive resource, whose probe finds it under its old name
    [InlineData(23665910411252, false)]   // a replaced resource returns with the move that it had before
    [InlineData(76634249293778, false)]   // a forgotten process is added again, and gets another command while it waits
    [InlineData(149461753103683, false)]   // the same, and it also gets another name
    [InlineData(86654749945205, false)]   // a reused name returns to its first service, which has moved to another node
    [InlineData(59523126330407, true)]   // a held clone is replaced before the leases of an absent node have expired
    [InlineData(106483310481437, true)]   // a change is rolled back while a held copy's node is absent
    [InlineData(72029093926870, true)]   // a held clone is replaced and returns while one of its copies is inactive
    [InlineData(47865864256901, true)]   // a move is deferred after its followers have stopped
    [InlineData(79375408008007, true)]   // a held resource is replaced while its rename waits for the keeper
    [InlineData(148302315272437, true)]   // a rename is rolled back while the keeper is frozen
    [InlineData(156758125974259, true)]   // a second edit arrives while a follower is down
    [InlineData(223173668643161, true)]   // a hold follows a rename and its rollback, and then makes a removed process a forgotten one
    [InlineData(45933788541522, true)]   // the probe of a held name finds the service that still runs under another
    [InlineData(243347617061430, true)]   // a held resource gets new settings before its start has reached the keeper
    [InlineData(228390637962660, false)]   // a node stops before another has joined, and so ends the quorum
    public void Rare_history_does_no_harm(ulong seed, bool hasFaults) => Assert.Empty(EditSimulator.Run(seed, hasFaults, null).Violations);
}
