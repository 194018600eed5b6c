using System.Net;
using Membership.Configuration;

namespace Membership.Daemon.State;

/// <summary>Decides as which node the daemon starts: the one named on the command line, the recorded one, or the detected one.</summary>
internal static class StartupIdentity
{
    /// <exception cref="DaemonStartException">No node matches, or the state directory is that of another node.</exception>
    public static NodeConfiguration Choose(CommandLine commandLine, ClusterConfiguration file)
    {
        var record = ReadRecord(commandLine.StateDirectory) is { } found && found.Cluster == file.ClusterName ? found : null;
        var recorded = record is null ? null : file.FindNode(record.Id);
        var chosen = commandLine.NodeName is { } name ? file.FindNode(name) : Detect(file, recorded);
        if (record is not null && recorded is null && chosen?.Name != record.Name && (chosen is null || !IsExplicit(chosen)))
            throw new DaemonStartException(
                ExitCode.Configuration,
                $"{commandLine.ConfigFile}: this host was {record.Name} (id {record.Id}), which was removed from the cluster "
                + $"{record.Cluster}. To use the host again, run: mbr cluster leave --force");
        if (chosen is null)
            throw new DaemonStartException(
                ExitCode.InputOutput,   // systemd retries on this code: a host may boot before its switch and have no address yet
                $"{commandLine.ConfigFile}: this host ({Dns.GetHostName()}) matches none of the nodes "
                + $"{string.Join(", ", file.Nodes.Select(node => node.Name))} by host name or by current IP address. "
                + $"Correct the node names, or start with --node NAME.");
        return recorded is null || recorded.Id == chosen.Id || commandLine.AcceptNewIdentity
            ? chosen
            : throw new DaemonStartException(
                ExitCode.BadStateDirectory,
                $"{commandLine.StateDirectory}: this is the state directory of {recorded.Name}, but this host is {chosen.Name}. "
                + "If it was copied with a machine's image, delete it.");

        bool IsExplicit(NodeConfiguration node) => commandLine.NodeName is not null || HasAddress(node);
    }

    /// <summary>Records the node in the open state directory. Returns the error, if any; a full disk must not prevent a start.</summary>
    public static string? Record(CommandLine commandLine, ClusterConfiguration file, NodeConfiguration self)
    {
        try
        {
            new NodeRecord(file.ClusterName, self.Id, self.Name).Write(commandLine.StateDirectory);
            return null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return $"the node's identity cannot be recorded: {error.Message}";
        }
    }

    /// <summary>A host name proves little. Only another node's address, and none of its own, overrules the record.</summary>
    private static NodeConfiguration? Detect(ClusterConfiguration file, NodeConfiguration? recorded) =>
        recorded is not null && HasAddress(recorded) ? recorded
        : LocalNodeDetector.Detect(file.Nodes) is { } detected && (recorded is null || HasAddress(detected)) ? detected
        : recorded;

    private static bool HasAddress(NodeConfiguration node) =>
        node.Links.Select(static link => link.Address).Intersect(TcpListenAddress.GetHostAddresses()).Any();

    private static NodeRecord? ReadRecord(string stateDirectory)
    {
        try
        {
            return NodeRecord.Read(stateDirectory);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new DaemonStartException(ExitCode.InputOutput, $"{stateDirectory}: {error.Message}");
        }
    }
}
