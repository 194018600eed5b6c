using System.Net.Sockets;
using System.Text;
using Membership.Keeper.Addresses;

namespace Membership.Keeper.Balancing;

/// <summary>Reports changes of the balancers' nftables tables as they happen. Until a table is back, its clients may get resets.</summary>
internal static class RuleSetWatcher
{
    /// <summary>The bit of NFNLGRP_NFTABLES in linux/netfilter/nfnetlink.h.</summary>
    private const int NftablesGroup = 1 << 6;

    /// <summary>Runs for as long as the keeper does. A keeper without the privilege to listen has no tables either.</summary>
    public static async Task RunAsync(Action onChange, Action<string> log)
    {
        var prefix = Encoding.ASCII.GetBytes(RuleLoader.GetTableName(""));
        var buffer = new byte[1 << 15];
        try
        {
            using var socket = Netlink.Open(Netlink.NetfilterProtocol, NftablesGroup);
            while (true)
            {
                if (await ReceiveAsync(socket, buffer) is not { } length || buffer.AsSpan(0, length).IndexOf(prefix) >= 0) onChange();
            }
        }
        catch (Exception e) when (e is ResourceException or SocketException)
        {
            log($"cannot watch the nftables rules, so the tables of balancers are only checked periodically: {e.Message}");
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
