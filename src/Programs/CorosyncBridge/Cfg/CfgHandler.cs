using Grpc.Core;
using Membership.Corosync.Cluster;
using Membership.Corosync.Cmap;
using Membership.Corosync.Hosting;
using Membership.Corosync.Ipc;
using Membership.Grpc.Errors;
using Membership.V1;

namespace Membership.Corosync.Cfg;

/// <summary>Serves one connection of libcfg.</summary>
internal sealed class CfgHandler(
    IpcConnection connection, ClusterMonitor cluster, DaemonStop stop, AccessKeys access, ReloadCheck check, CmapStore store) : IIpcHandler
{
    /// <summary>Recent versions of corosync-cfgtool take their exit code from this key alone, and print its text.</summary>
    private const string ReloadErrorKey = "config.reload_error_message";

    private const int ReenableResponse = 1, TrackStartResponse = 2, TrackStopResponse = 3, KillResponse = 8, ShutdownResponse = 9;
    private const int ShutdownEvent = 10, LocalNodeResponse = 12, AnswerResponse = 13, ReloadResponse = 14, ReopenLogsResponse = 15;

    private readonly LinkReports _links = new(cluster);
    private readonly ShutdownVoter _voter =
        new(connection.ClientName, mode => connection.SendEvent(new IpcMessage(ShutdownEvent).Field(mode)));

    private enum CfgCall
    {
        RingStatus, ReenableRing, KillNode, TryShutdown, AnswerShutdown, Addresses, LocalNode, Reload, ReopenLogs, NodeStatus, TrackStart,
        TrackStop,
    }

    public void Handle(IpcReader request)
    {
        switch ((CfgCall)request.Id)
        {
            case CfgCall.RingStatus: connection.RespondLater(LinkReports.RingStatusResponse, _links.GetRingStatusAsync()); break;
            case CfgCall.ReenableRing: connection.Respond(ReenableResponse, CsError.NotSupported); break;
            case CfgCall.KillNode: connection.RespondLater(KillResponse, ExpelAsync(request.Field<uint>(), ReadReason(request))); break;
            case CfgCall.TryShutdown: connection.RespondLater(ShutdownResponse, ShutDownAsync(request.Field<ShutdownMode>())); break;
            case CfgCall.AnswerShutdown:
                connection.Respond(AnswerResponse, stop.Vote.IsOpen ? CsError.Ok : CsError.Access);
                stop.Vote.Answer(_voter, consents: request.Field<uint>() != 0);
                break;
            case CfgCall.Addresses:
                connection.RespondLater(LinkReports.AddressesResponse, _links.GetAddressesAsync(request.Field<uint>()));
                break;
            case CfgCall.LocalNode: connection.Respond(new IpcMessage(LocalNodeResponse).Field(cluster.Settings.Node)); break;
            case CfgCall.Reload: connection.RespondLater(ReloadResponse, ReloadAsync()); break;
            case CfgCall.ReopenLogs: connection.Respond(ReopenLogsResponse); break;   // The bridge has no log files.
            case CfgCall.NodeStatus:
                connection.RespondLater(
                    LinkReports.NodeStatusResponse, _links.GetNodeStatusAsync(node: request.Field<uint>(), version: request.Field<uint>()));
                break;
            case CfgCall.TrackStart:
                stop.Vote.Add(_voter);
                connection.Respond(TrackStartResponse);
                break;
            case CfgCall.TrackStop:
                stop.Vote.Remove(_voter);
                connection.Respond(TrackStopResponse);
                break;
            default: connection.Respond(0, CsError.InvalidParam); break;
        }
    }

    public void Dispose() => stop.Vote.Remove(_voter);

    // A cs_name_t has no padding between its length and its text.
    private static string ReadReason(IpcReader request)
    {
        request.Field<ushort>();
        return request.PackedText(IpcMessage.NameBytes);
    }

    private async Task<IpcMessage> ExpelAsync(uint node, string reason)
    {
        try
        {
            await cluster.Daemon.Nodes.ExpelAsync(new ExpelRequest { Node = node, Reason = $"{connection.ClientName}: {reason}" });
            BridgeLog.Write($"expelled node {node} at the request of {connection.ClientName}");
            return new IpcMessage(KillResponse);
        }
        catch (RpcException failure) when (RichError.From(failure)?.Reason is "NODE_ABSENT" or "NODE_NOT_FOUND")
        {
            return new IpcMessage(KillResponse, CsError.NotExist);
        }
    }

    private async Task<IpcMessage> ShutDownAsync(ShutdownMode mode) => new(ShutdownResponse, await stop.RequestAsync(_voter, mode));

    private async Task<IpcMessage> ReloadAsync()
    {
        access.LoadFiles();
        var result = await cluster.Daemon.Admin.ReloadAsync(new ReloadRequest { Apply = true, Everywhere = true });
        await cluster.RefreshAsync();
        if (result.Mistakes.Count > 0)
            return FailReload(CsError.InvalidParam, result.Mistakes.Select(static error => $"line {error.Line}: {error.Message}"));

        // A node list from membership.yaml becomes active only after this call, once every member has read it.
        var isChangeUnderWay = result.Differences.Any(static each => each.What.StartsWith("nodes.", StringComparison.Ordinal));
        if (!await check.TryAcceptAsync() && !isChangeUnderWay)
            return FailReload(
                CsError.NotSupported,
                [
                    .. check.Unapplied.Select(static change => $"corosync.conf {change.Describe()}"),
                    "the cluster does not run from that file, so make the change with mbr (mbr explain corosync-conf-ignored)",
                ]);
        store.Replace([ReloadErrorKey], new Dictionary<string, CmapValue>());
        return new IpcMessage(ReloadResponse);
    }

    private IpcMessage FailReload(CsError error, IEnumerable<string> reasons)
    {
        var message = string.Join("; ", reasons);
        BridgeLog.Write($"the configuration was not reloaded: {message}");
        store.Replace([], new Dictionary<string, CmapValue> { [ReloadErrorKey] = CmapValue.Of(message) });
        return new IpcMessage(ReloadResponse, error);
    }
}
