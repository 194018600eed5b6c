using Grpc.Core;
using Grpc.Net.Client;
using Membership.Corosync.Hosting;
using Membership.Grpc.Unix;
using Membership.V1;

namespace Membership.Corosync.Cluster;

/// <summary>The daemon's gRPC services. The bridge does not use the SDK, which would hide a lost daemon by reconnecting.</summary>
internal sealed class DaemonServices(string socketPath) : IDisposable
{
    private static readonly TimeSpan ConnectInterval = TimeSpan.FromMilliseconds(100);

    private readonly GrpcChannel _channel = UnixChannel.Open(socketPath);

    public string SocketPath => socketPath;

    public AdminService.AdminServiceClient Admin => new(_channel);

    public GroupService.GroupServiceClient Groups => new(_channel);

    public MembershipService.MembershipServiceClient Status => new(_channel);

    public NodeService.NodeServiceClient Nodes => new(_channel);

    public QuorumService.QuorumServiceClient Quorum => new(_channel);

    /// <summary>Waits until the daemon has started, and returns its settings.</summary>
    /// <param name="tie">Called before each attempt, because the daemon may be waiting for it, and after the last one.</param>
    /// <exception cref="BridgeException">The daemon is too old.</exception>
    public async Task<GetSettingsResponse> WaitForSettingsAsync(Action tie)
    {
        for (var isFirstAttempt = true; ; isFirstAttempt = false)
        {
            try
            {
                tie();
                var settings = await Nodes.GetSettingsAsync(new GetSettingsRequest());
                tie();
                return settings;
            }
            catch (RpcException failure) when (failure.StatusCode == StatusCode.Unimplemented)
            {
                throw new BridgeException(BridgeExitCode.Unavailable, "the running membershipd is too old. Upgrade and restart it.");
            }
            catch (RpcException failure) when (failure.StatusCode == StatusCode.Unavailable)
            {
                if (isFirstAttempt) BridgeLog.Write($"waiting for membershipd at {socketPath}");
                await Task.Delay(ConnectInterval, TimeProvider.System);
            }
        }
    }

    public void Dispose() => _channel.Dispose();
}
