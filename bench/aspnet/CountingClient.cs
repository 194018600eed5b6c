using System.Buffers;
using System.Buffers.Text;
using System.Diagnostics;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging.Abstractions;

namespace Membership.Bench.AspNet;

/// <summary>A SignalR connection in memory. The first argument of each message is the sender's timestamp, or zero.</summary>
internal sealed class CountingClient : IDuplexPipe
{
    private const byte Separator = 0x1e;

    private readonly Pipe _pipe = new();
    private readonly List<double> _latencies = [];
    private long _received;

    PipeReader IDuplexPipe.Input { get; } = new Pipe().Reader;

    PipeWriter IDuplexPipe.Output => _pipe.Writer;

    public static async Task<CountingClient> ConnectAsync(HubLifetimeManager<BenchHub> manager)
    {
        var client = new CountingClient();
        var connection = new DefaultConnectionContext { Transport = client };
        await manager.OnConnectedAsync(
            new HubConnectionContext(connection, new HubConnectionContextOptions(), NullLoggerFactory.Instance)
            { Protocol = new JsonHubProtocol() });
        _ = Task.Run(client.ReadAsync);
        return client;
    }

    /// <summary>Waits for this many messages, and returns the median microseconds of those with a timestamp.</summary>
    public async Task<double> TakeMedianLatencyAsync(long count)
    {
        while (Volatile.Read(ref _received) < count) await Task.Delay(1);
        if (Interlocked.Exchange(ref _received, 0) > count) throw new InvalidOperationException("A message arrived twice.");
        double median = _latencies.Count == 0 ? 0 : Measurement.Median(_latencies);
        _latencies.Clear();
        return median;
    }

    private async Task ReadAsync()
    {
        while (true)
        {
            var buffer = (await _pipe.Reader.ReadAsync()).Buffer;
            _pipe.Reader.AdvanceTo(Count(buffer), buffer.End);
        }
    }

    private SequencePosition Count(ReadOnlySequence<byte> buffer)
    {
        var reader = new SequenceReader<byte>(buffer);
        while (reader.TryReadTo(out ReadOnlySpan<byte> message, Separator))
        {
            if (Utf8Parser.TryParse(message[(message.IndexOf((byte)'[') + 1)..], out long sentAt, out _) && sentAt > 0)
                _latencies.Add(Stopwatch.GetElapsedTime(sentAt).TotalMicroseconds);
            Interlocked.Increment(ref _received);
        }
        return reader.Position;
    }
}
