using System.Text;
using Membership.Configuration;
using Membership.Daemon.Fencing;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Fencing;

/// <summary>Tests how the API presents each node's fence devices and power state.</summary>
public sealed class FencingStateMapperTests
{
    private static readonly FenceDevice Bmc = new(
        "fence_ipmilan", new Dictionary<string, string> { ["ip"] = "10.0.9.12", ["username"] = "ha", ["plug"] = "3" },
        "/etc/membership/ipmi.secret", TimeSpan.FromSeconds(10), false);

    [Fact]
    public void Fence_device_is_shown_with_its_address_but_without_credentials()
    {
        var machine = MapToProto(new NodeFencingState(new NodeId(2), []));

        Assert.Equal(
            new Proto.PowerDevice { Level = 1, Agent = "fence_ipmilan", Address = "10.0.9.12 plug 3" }, Assert.Single(machine.Devices));
        Assert.DoesNotContain("secret", machine.ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain("ha\"", machine.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Device_reachability_is_listed_per_node_with_the_output_of_the_agent()
    {
        var machine = MapToProto(new NodeFencingState(
            new NodeId(2),
            [
                KeyValuePair.Create(new NodeId(1), new FenceCapability(new NodeId(2), true, false, "node 1 has no route to it")),
                KeyValuePair.Create(new NodeId(3), new FenceCapability(new NodeId(2), false, true, "")),
            ]));

        Assert.Equal(
            [
                new Proto.PowerReach { Node = 1, MaySwitchOff = true, Asked = true, Reason = "node 1 has no route to it" },
                new Proto.PowerReach { Node = 3, Answers = true },
            ], machine.Reach);
        Assert.Equal(5000, machine.AnsweredMsAgo);
    }

    [Theory]
    [InlineData(true, false, false, false, false, false, Proto.MachineState.On)]
    [InlineData(true, true, false, false, false, false, Proto.MachineState.GoingOff)]
    [InlineData(false, false, false, false, false, false, Proto.MachineState.Missing)]
    // Recovery is waiting for the node, and its power-off is not confirmed.
    [InlineData(false, false, true, true, false, false, Proto.MachineState.Missing)]
    [InlineData(false, false, false, true, true, false, Proto.MachineState.ComingBack)]
    [InlineData(false, true, false, true, true, false, Proto.MachineState.Off)]           // an operator requested that the node stays off
    [InlineData(false, false, false, false, true, true, Proto.MachineState.Starting)]
    [InlineData(false, false, false, false, true, false, Proto.MachineState.Off)]
    public void Fencing_flags_map_to_a_single_power_state(
        bool isPresent, bool isWantedOff, bool isAwaited, bool isToComeBack, bool isConfirmed, bool hasPower, Proto.MachineState state)
    {
        var machine = MapToProto(
            new NodeFencingState(new NodeId(2), [])
            {
                IsWantedOff = isWantedOff,
                IsAwaited = isAwaited,
                IsPowerOnPending = isToComeBack,
                IsBooting = hasPower,
            },
            isPresent, isConfirmed);

        Assert.Equal(state, machine.State);
    }

    [Fact]
    public void Node_that_needs_manual_confirmation_shows_the_confirm_down_command()
    {
        var machine = MapToProto(new NodeFencingState(new NodeId(2), []) { IsAwaited = true, NeedsOperator = true }, isPresent: false);

        Assert.True(machine.NeedsOperator);
        Assert.EndsWith(
            "Check the host, and only if it is powered off run: mbr node confirm-down n2", machine.Text, StringComparison.Ordinal);
    }

    private static Proto.Machine MapToProto(NodeFencingState machine, bool isPresent = true, bool isConfirmed = false)
    {
        var nodes = string.Concat(
            Enumerable.Range(1, 3).Select(id => $"  - {{ name: n{id}, id: {id}, links: [\"127.0.0.{id}:5405\"] }}\n"));
        // Not null: the file is valid.
        var read =
            ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\nnodes:\n{nodes}"), "n1").Configuration!;
        var current = new CurrentConfiguration(
            read with { Nodes = [.. read.Nodes.Select(node => node.Id == machine.Node ? node with { FencingLevels = [[Bmc]] } : node)] });
        var quorumStates = new QuorumHistory(new ViewHistory());
        quorumStates.Add(
            new QuorumState(null, true, 3, 2, 3, "", [new QuorumMember(machine.Node, 1, isPresent)], 1, false, false, default), 0, 0);
        var mapper = new FencingStateMapper(
            current, new QuorumProtoMapper(current, new ViewProtoMapper(current)), quorumStates,
            static name => name == "n2" ? TimeSpan.FromSeconds(5) : null);
        var state = FailoverState.Unknown with
        {
            IsPrimary = true,
            Position = new LogPosition(1, 1),
            Fencing = [machine],
            ConfirmedDown = isConfirmed ? [machine.Node] : [],
        };
        return mapper.ToProto(new ResourceSnapshot(state, 1, 0)).Machines[machine.Node.Value - 1];
    }
}
