using System.Net;
using System.Threading.Channels;

namespace Membership.Cli.Demo;

/// <summary>The settings and objects shared by all components of one demo.</summary>
/// <param name="Nodes">The number of nodes, at least 1.</param>
/// <param name="DaemonPath">The path of the daemon executable.</param>
/// <param name="Folder">The directory for all demo files.</param>
/// <param name="Launcher">Starts the daemons.</param>
/// <param name="Events">Sends events to the event loop that owns the cluster state.</param>
/// <param name="Time">The demo's clock.</param>
/// <param name="Service">The address of the demo service, or null if there is no service.</param>
/// <param name="Seed">The random seed for payloads, their sizes and the choice of the port.</param>
internal sealed record DemoEnvironment(
    int Nodes,
    string DaemonPath,
    DemoFolder Folder,
    ChildProcessLauncher Launcher,
    ChannelWriter<DemoEvent> Events,
    TimeProvider Time,
    IPEndPoint? Service,
    int Seed)
{
    private FaultPlan _faults = FaultPlan.None;
    private double _messageRate;

    /// <summary>The currently injected faults. They also apply to nodes that start later.</summary>
    public FaultPlan Faults { get => Volatile.Read(ref _faults); set => Volatile.Write(ref _faults, value); }

    /// <summary>The message rate of all nodes combined, in messages per second. 0 stops sending.</summary>
    public double MessageRate { get => Volatile.Read(ref _messageRate); set => Volatile.Write(ref _messageRate, value); }
}
