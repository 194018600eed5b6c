using System.Net.Sockets;

namespace Membership.Cli.Tests;

/// <summary>Plays a server that is not a daemon.</summary>
internal static class FakeListener
{
    /// <summary>
    /// Serves every connection until the listener is closed. A client that hangs up early ends only its own connection, because the next
    /// client would otherwise wait for ever on the stopped clock of the tests.
    /// </summary>
    public static async Task ServeAsync(Socket listener, Func<Socket, Task> serve)
    {
        List<Task> connections = [];
        try
        {
            while (true)
                connections.Add(ServeClientAsync(await listener.AcceptAsync(), serve));
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            await Task.WhenAll(connections);
        }
    }

    /// <summary>Discards the input until the client closes the connection.</summary>
    public static async Task DrainAsync(Socket client)
    {
        var buffer = new byte[1024];
        while (await client.ReceiveAsync(buffer) > 0)
        {
            // The content does not matter.
        }
    }

    private static async Task ServeClientAsync(Socket client, Func<Socket, Task> serve)
    {
        try
        {
            await serve(client);
        }
        catch (SocketException)
        {
            // The client has hung up.
        }
        finally
        {
            client.Dispose();
        }
    }
}
