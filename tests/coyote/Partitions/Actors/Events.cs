using Membership.Failover;
using Membership.KeeperContract;
using Membership.Partitions.Monitors;
using Membership.Witness;

namespace Membership.Partitions.Actors;

/// <summary>Makes the clock advance the time and send the alarms that are due.</summary>
internal sealed class Tick : Event;

/// <summary>The actor's deadline has come.</summary>
internal sealed class Alarm : Event;

/// <summary>Ends the iteration.</summary>
internal sealed class Stop : Event;

/// <summary>Ends all faults.</summary>
internal sealed class Heal : Event;

/// <summary>The packets that a host sends in one step, or receives in one batch.</summary>
internal sealed class Traffic(IReadOnlyList<Packet> packets) : Event
{
    public IReadOnlyList<Packet> Packets => packets;
}

internal abstract record Packet(int From, int To);

internal sealed record Datagram(int From, int To, byte[] Bytes) : Packet(From, To);

internal sealed record ReportToWitness(int From, int To, ulong Session, WitnessSessionHello Hello, V1.WitnessReport Report)
    : Packet(From, To);

/// <summary>Without an answer, this is the reset of the connection.</summary>
internal sealed record AnswerFromWitness(int From, int To, ulong Session, V1.WitnessAnswer? Answer) : Packet(From, To);

/// <summary>Replaces the partition. The function returns whether packets get from one host to another.</summary>
internal sealed class Partition(Func<int, int, bool> reaches) : Event
{
    public Func<int, int, bool> Reaches => reaches;
}

/// <summary>From now on, one in so many datagrams is lost, and as many are duplicated.</summary>
internal sealed class Degrade(int oneIn) : Event
{
    public int OneIn => oneIn;
}

/// <summary>Lets the time pass in steps, without waiting for the other actors.</summary>
internal sealed class Race(int steps, TimeSpan step) : Event
{
    public int Steps => steps;

    public TimeSpan Step => step;
}

/// <summary>Makes a node's group member send, so that messages race with a fault.</summary>
internal sealed class Burst : Event;

/// <summary>The witness sees a node's connection close, and the node does not.</summary>
internal sealed class ConnectionReset(int host) : Event
{
    public int Host => host;
}

/// <summary>The interface of a node's virtual IP loses or regains its carrier, which changes the node's rank.</summary>
internal sealed class Carrier(bool isPresent) : Event
{
    public bool IsPresent => isPresent;
}

internal sealed class OperatorCommand(Operation operation) : Event
{
    public Operation Operation => operation;
}

internal enum OutageKind { Pause, Crash, PowerLoss }

internal sealed class Outage(OutageKind kind, TimeSpan duration) : Event
{
    public OutageKind Kind => kind;

    public TimeSpan Duration => duration;
}

internal sealed class StatusChanged(int host, NodeStatus status) : Event
{
    public int Host => host;

    public NodeStatus Status => status;
}

/// <summary>A run of a fence agent for one incarnation of a daemon. The agent is killed at the deadline.</summary>
internal sealed class FenceRequest(ActorId sender, uint incarnation, KeeperCommand.FenceOrder order, Instant deadline) : Event
{
    public ActorId Sender => sender;

    public uint Incarnation => incarnation;

    public KeeperCommand.FenceOrder Order => order;

    public Instant Deadline => deadline;
}

internal sealed class FenceResult(FenceRequest request, PowerStatus status) : Event
{
    public FenceRequest Request => request;

    public PowerStatus Status => status;
}

/// <summary>A fence device switches its outlet. The host returns the event once it has taken effect.</summary>
internal sealed class Outlet(bool isOn, FenceRequest? cause) : Event
{
    public bool IsOn => isOn;

    public FenceRequest? Cause => cause;
}
