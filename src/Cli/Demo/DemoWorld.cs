using System.Net;
using System.Threading.Channels;

namespace Membership.Cli.Demo;

/// <summary>The settings and objects shared by all components of one demo.</summary>
/// <param name="Nodes">The number of nodes, at least 1.</param>
/// <param name="Program">The path of the daemon executable.</param>
/// <param name="Folder">The directory for all demo files.</param>
/// <param name="Starter">Starts the daemons.</param>
/// <param name="Events">Sends events to the event loop that owns the cluster state.</param>
/// <param name="Time">The demo's clock.</param>
/// <param name="Service">The address of the demo service, or null if there is no service.</param>
/// <param name="Seed">The random seed for payloads, their sizes and the choice of the port.</param>
internal sealed record DemoWorld(
    int Nodes, string Program, DemoFolder Folder, ChildStarter Starter, ChannelWriter<DemoEvent> Events, TimeProvider Time, IPEndPoint? Service, int Seed)
{
    private FaultPlan _faults = FaultPlan.None;
    private double _pumpRate;

    /// <summary>The currently injected faults. They also apply to nodes that start later.</summary>
    public FaultPlan Faults { get => Volatile.Read(ref _faults); set => Volatile.Write(ref _faults, value); }

    /// <summary>The message rate of all nodes combined, in messages per second. 0 stops sending.</summary>
    public double PumpRate { get => Volatile.Read(ref _pumpRate); set => Volatile.Write(ref _pumpRate, value); }
}
