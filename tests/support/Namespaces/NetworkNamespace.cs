using System.Net.Sockets;

namespace Membership.Namespaces;

/// <summary>A named network namespace in which this process can open sockets.</summary>
public sealed record NetworkNamespace(string Name)
{
    /// <summary>The directory in which iproute2 keeps named namespaces.</summary>
    internal const string Folder = "/run/netns";

    /// <summary>Opens a socket that stays in this namespace, whichever thread uses it.</summary>
    public Socket OpenSocket(SocketType kind, ProtocolType protocol, AddressFamily family = AddressFamily.InterNetwork)
    {
        Socket? socket = null;
        Run(() => socket = new Socket(family, kind, protocol));
        return socket!;   // Not null, because a failure would have thrown.
    }

    /// <summary>Runs an action inside this namespace and waits for it to finish.</summary>
    public void Run(Action action)
    {
        Exception? failure = null;
        // The network namespace is a property of the thread, so use a dedicated thread that exits afterwards.
        var thread = new Thread(() =>
        {
            try
            {
                using var network = File.OpenHandle(Path.Combine(Folder, Name));
                LinuxSystemCalls.EnterNetworkNamespace(network);
                action();
            }
            catch (Exception e)
            {
                failure = e;
            }
        });
        thread.Start();
        thread.Join();
        if (failure is not null) throw new InvalidOperationException($"action failed in namespace {Name}: {failure.Message}", failure);
    }
}
