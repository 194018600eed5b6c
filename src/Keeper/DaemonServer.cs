using System.Net.Sockets;
using System.Threading.Channels;
using Membership.Keeper.Power;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>Listens for the daemon. Its connection may come and go; what is held does not depend on it.</summary>
internal sealed class DaemonServer(Socket listener, Holdings holdings, ProbeRuns probes, PowerOrders power, KeeperLog log)
{
    /// <summary>Events that wait for a daemon which does not read; one more ends its connection.</summary>
    private const int EventsMax = 4096;

    /// <summary>Connections at the same time; one more is closed at once.</summary>
    private const int ConnectionsMax = 16;

    private int _connections;

    /// <summary>Somebody is connected.</summary>
    public bool IsConnected => Volatile.Read(ref _connections) > 0;

    /// <summary>Serves until cancelled, and then until the last word is on its way.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        List<Task> served = [];
        try
        {
            while (true)
            {
                var socket = await listener.AcceptAsync(cancellationToken);
                served.RemoveAll(static connection => connection.IsCompleted);
                if (Interlocked.Increment(ref _connections) <= ConnectionsMax)
                {
                    served.Add(ServeAsync(socket, cancellationToken));
                    served[^1].LogOnFailure("a connection of the daemon");   // the daemon connects again
                }
                else
                {
                    Interlocked.Decrement(ref _connections);
                    socket.Dispose();
                }
            }
        }
        finally
        {
            await Task.WhenAll(served);
        }
    }

    private async Task ServeAsync(Socket socket, CancellationToken cancellationToken)
    {
        await using var stream = new NetworkStream(socket, ownsSocket: true);
        var events = Channel.CreateBounded<KeeperEvent>(new BoundedChannelOptions(EventsMax) { SingleReader = true, FullMode = BoundedChannelFullMode.Wait });
        var writing = WriteAsync(stream, events.Reader);
        writing.StopOnFailure("writing to the daemon");   // the daemon would give orders and never get an answer
        try
        {
            await ReadAsync(new LineReader(stream), events.Writer, cancellationToken);
        }
        catch (InvalidDataException e)
        {
            log.Say($"a connection was closed: {e.Message}");
            events.Writer.TryWrite(new KeeperEvent.Rejected(e.Message));
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or OperationCanceledException)
        {
            // Gone, as daemons may be.
        }
        finally
        {
            events.Writer.TryComplete();
            power.Lose(events.Writer);
            await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Interlocked.Decrement(ref _connections);
        }
    }

    private async Task ReadAsync(LineReader lines, ChannelWriter<KeeperEvent> events, CancellationToken cancellationToken)
    {
        while (await lines.ReadAsync(cancellationToken) is { } line)
        {
            if (!KeeperJson.TryRead(line.Span, out KeeperCommand? command, out var error)) events.TryWrite(new KeeperEvent.Rejected(error));
            else if (command is KeeperCommand.Probe probe) probes.AnswerAsync(probe, events).LogOnFailure("a probe");   // some take seconds
            else if (command is KeeperCommand.Power order && holdings.Obeys(events)) power.AnswerAsync(order, events).LogOnFailure("a fence order");
            else holdings.Obey(command, events);
        }
    }

    /// <summary>Ends with the channel, and then ends the connection.</summary>
    private static async Task WriteAsync(NetworkStream stream, ChannelReader<KeeperEvent> events)
    {
        try
        {
            await foreach (var told in events.ReadAllAsync()) await stream.WriteAsync(KeeperJson.Line(told));
            stream.Socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // Gone; the reading side sees it too.
        }
    }
}
