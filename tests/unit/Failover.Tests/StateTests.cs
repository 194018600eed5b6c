using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>Tests the wire format of the resource table and of the operations that change it.</summary>
public sealed class StateTests
{
    private static readonly Operation[] Operations =
    [
        new Operation.Runs("web", 7),
        new Operation.Ended("web", ulong.MaxValue, true, false, "exit status 1, übel"),
        new Operation.Ended("web", 7, false, true, ""),
        new Operation.KeeperChanged(true),
        new Operation.Leaving(),
        new Operation.FailbackDue("web", 7),
        new Operation.Forgive("web", 7),
        .. Enum.GetValues<ResourceAction>().Select(action => new Operation.Act("web", action, new NodeId(3))),
        new Operation.Standby(new NodeId(3), true),
        new Operation.ConfirmDown(new NodeId(3)),
        new Operation.SectionRead(0xA1B2C3D4E5F60718),
        new Operation.Probed([]),
        new Operation.Probed(["/usr/bin/ping -c 1 10.0.0.254", "/bin/true"]),
        new Operation.WeighProbes(7),
        new Operation.KeeperAnswers([]),
        new Operation.KeeperAnswers([new HeldResource(new NodeId(3), "web", 7, true), new HeldResource(new NodeId(3), "db", ulong.MaxValue, false)]),
        new Operation.ConfirmAbsence(new NodeId(3), 7, true),
        new Operation.Stored(new LogPosition(7, 9)),
        new Operation.StartNumberUsed("web", 7, 9),
        new Operation.Away(10_000),
        new Operation.Seen(["web", "db"]),
        new Operation.AwayOver(new NodeId(3), 7),
        new Operation.Troubled("web", 7, Trouble.Stuck, "its status hangs"),
        new Operation.KeeperLeaves(),
        new Operation.Means([new PowerMeans(new NodeId(2), true, false, "no route to it")]),
        new Operation.Shoot(new NodeId(2), 7, 20_000, true),
        new Operation.ShotDone(new LogPosition(1, 2), true, PowerAnswer.Off, true, "it is off"),
        new Operation.ShotOver(new LogPosition(1, 2)),
        new Operation.ShotForgotten(new NodeId(2), new LogPosition(1, 2)),
        new Operation.CertainlyOff(new NodeId(2), 7, PowerProof.Watchdog, true),
        new Operation.SwitchedOn(new NodeId(2)),
        new Operation.SwitchPower(new NodeId(2), true),
        new Operation.Guarded(10_000),
        new Operation.CannotEnd("web", 7),
        new Operation.LocksWait(true),
    ];

    [Fact]
    public void Operations_of_every_kind_are_read_as_they_were_said()
    {
        Assert.Equal(typeof(Operation).GetNestedTypes().Length, Operations.Select(operation => operation.GetType()).Distinct().Count());
        Assert.All(Operations, operation => Assert.Equal(operation, Operation.Read(operation.ToBytes())));
    }

    [Fact]
    public void An_operation_that_is_cut_off_or_goes_on_too_long_makes_no_sense()
    {
        foreach (var bytes in Operations.Select(operation => operation.ToBytes()))
        {
            for (var length = 0; length < bytes.Length; length++) Assert.Null(Operation.Read(bytes.AsSpan(0, length)));
            Assert.Null(Operation.Read([.. bytes, 0]));
        }
    }

    [Fact]
    public void Random_bytes_change_nothing()
    {
        var cluster = Cluster.Formed(3, "web; db exclusive");
        ISmallTable table = cluster[1].Failover;
        var before = StateOf(table);
        var random = new Random(1);
        for (var i = 0; i < 10_000; i++)
        {
            var bytes = new byte[random.Next(3, 40)];   // at least three bytes, because two random bytes can be a valid operation
            random.NextBytes(bytes);
            table.Apply(new LogPosition(1, 1000), new NodeId(2), bytes);
        }

        Assert.Equal(before, StateOf(table));
    }

    [Fact]
    public void A_state_is_read_as_it_was_written()
    {
        var state = RichState();
        var table = new FailoverNode(new NodeId(1), []);
        var reader = new StateReader(state) { ProtocolVersion = ProtocolVersions.Newest };

        ((ISmallTable)table).Read(ref reader);

        Assert.True(reader.IsComplete);
        Assert.Equal(state, StateOf(table));
    }

    [Fact]
    public void A_state_that_is_cut_off_anywhere_is_refused()
    {
        var state = RichState();
        for (var length = 0; length < state.Length; length++)
        {
            var reader = new StateReader(state.AsSpan(0, length)) { ProtocolVersion = ProtocolVersions.Newest };

            ((ISmallTable)new FailoverNode(new NodeId(1), [])).Read(ref reader);

            Assert.True(reader.HasFailed, $"{length} of {state.Length} bytes");
        }
    }

    [Fact]
    public void A_state_that_is_refused_leaves_the_one_before()
    {
        var state = RichState();
        ISmallTable table = Cluster.Formed(3, "web").Machines[0].Failover;
        var before = StateOf(table);
        for (var length = 0; length < state.Length; length++)
        {
            var reader = new StateReader(state.AsSpan(0, length)) { ProtocolVersion = ProtocolVersions.Newest };

            table.Read(ref reader);

            Assert.Equal(before, StateOf(table));
        }
    }

    /// <summary>Returns the serialized table of a cluster that has exercised every kind of state that a table can hold.</summary>
    private static byte[] RichState()
    {
        var cluster = Cluster.Formed(5, "ip prefer=2,1 failback=10s; web with=ip restarts=1; db only=4,5 exclusive; log after=db apart=ip,web; old; held");
        foreach (var machine in cluster.Machines) machine.Broken.Add("log");
        cluster.Standby(3);
        cluster.Act("ip", ResourceAction.Move, 1);
        cluster.Act("old", ResourceAction.Stop);
        cluster.Act("held", ResourceAction.Hold);
        cluster.Act("log", ResourceAction.Move, 2);
        cluster[3].Guard(10);
        cluster.Devices.Install();
        cluster.Devices.Lying.Add(4);
        cluster.Devices.Silent.Add(2);
        cluster.Views([1, 2, 3]);
        cluster.Operate(new Operation.ConfirmDown(new NodeId(5)));
        cluster.Run(2);
        cluster.Views([2, 3, 5]);
        cluster.Run(2);
        return StateOf(cluster[2].Failover);
    }

    private static byte[] StateOf(ISmallTable table)
    {
        var writer = new StateWriter { ProtocolVersion = ProtocolVersions.Newest };
        table.Write(writer);
        return writer.ToArray();
    }
}
