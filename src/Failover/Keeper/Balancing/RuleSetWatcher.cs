using System.Net.Sockets;
using System.Text;
using Membership.Keeper.Addresses;

namespace Membership.Keeper.Balancing;

/// <summary>Reports changes of the balancers' nftables tables and of the routing rules as they happen. Both can cost clients.</summary>
internal static class RuleSetWatcher
{
    /// <summary>The bit of NFNLGRP_NFTABLES in linux/netfilter/nfnetlink.h.</summary>
    private const int NftablesGroup = 1 << 6;

    /// <summary>The bit of RTNLGRP_IPV4_RULE in linux/rtnetlink.h.</summary>
    private const int RoutingRuleGroup = 1 << 7;

    /// <summary>Runs for as long as the keeper does. A keeper without the privilege to listen has no tables either.</summary>
    public static Task RunAsync(Action onChange, Action<string> log) => Task.WhenAll(
        WatchAsync(Netlink.NetfilterProtocol, NftablesGroup, Encoding.ASCII.GetBytes(RuleLoader.GetTableName("")), onChange, log),
        WatchAsync(Netlink.RouteProtocol, RoutingRuleGroup, [], onChange, log));

    /// <param name="marker">The bytes that a relevant notification contains.</param>
    private static async Task WatchAsync(int protocol, int group, byte[] marker, Action onChange, Action<string> log)
    {
        var buffer = new byte[1 << 15];
        try
        {
            using var socket = Netlink.Open(protocol, group);
            while (true)
            {
                if (await ReceiveAsync(socket, buffer) is not { } length || buffer.AsSpan(0, length).IndexOf(marker) >= 0) onChange();
            }
        }
        catch (Exception e) when (e is ResourceException or SocketException)
        {
            log($"cannot watch the kernel's rules, so those of balancers are only checked periodically: {e.Message}");
        }
    }

    /// <summary>Returns null if the kernel has dropped notifications.</summary>
    private static async Task<int?> ReceiveAsync(Socket socket, byte[] buffer)
    {
        try
        {
            return await socket.ReceiveAsync(buffer);
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.NoBufferSpaceAvailable)
        {
            return null;
        }
    }
}
