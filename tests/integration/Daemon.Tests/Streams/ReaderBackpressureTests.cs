using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Links;
using Membership.Totem;

namespace Membership.Daemon.Tests.Streams;

/// <summary>Tests that the log's writer is throttled for readers that lag but still make progress, and for no other readers.</summary>
public sealed class ReaderBackpressureTests
{
    private const int RingBytes = 1024 * 1024;
    private const int LargeBytes = 128 * 1024;

    private static readonly RingId Ring = new(new NodeId(1), 0x2a, 0x9f3c51d0_00000000);

    private readonly DeliveryLog _log = new(RingBytes);
    private Instant _now = new(1_000_000_000);
    private ulong _counter;

    [Fact]
    public void No_backpressure_while_readers_lag_less_than_the_threshold()
    {
        using var registration = _log.Backpressure.TrackReader(_log.CreateReaderFromNow());

        for (var written = 1200; written < RingBytes * ReaderBackpressure.ThrottleThreshold; written += 1200)
            Assert.Equal(0.0, AppendAndGetPressure(1000));
    }

    [Fact]
    public void Backpressure_grows_with_the_unread_backlog_up_to_a_maximum()
    {
        using var registration = _log.Backpressure.TrackReader(_log.CreateReaderFromNow());
        List<double> pressures = [];
        for (var written = 0; written < RingBytes * 15 / 10; written += 1024) pressures.Add(AppendAndGetPressure(1000));

        Assert.Equal(0.0, pressures[0]);
        Assert.Equal(pressures.Order(), pressures);
        Assert.Equal(1.0, pressures[^1]);
        Assert.Contains(pressures, pressure => pressure is > 0 and < 0.1);
    }

    [Fact]
    public void Stalled_reader_causes_backpressure_only_until_the_progress_timeout()
    {
        using var registration = _log.Backpressure.TrackReader(_log.CreateReaderFromNow());
        AppendAndGetPressure(16_000, times: 12);
        Assert.NotEqual(0.0, AppendAndGetPressure(1000));

        _now += ReaderBackpressure.ProgressTimeout - TimeSpan.FromMilliseconds(1);
        Assert.NotEqual(0.0, AppendAndGetPressure(1000));
        _now += TimeSpan.FromMilliseconds(2);
        Assert.Equal(0.0, AppendAndGetPressure(8000));
    }

    [Fact]
    public void Slow_reader_causes_backpressure_as_long_as_it_makes_progress()
    {
        var reader = _log.CreateReaderFromNow();
        using var registration = _log.Backpressure.TrackReader(reader);
        AppendAndGetPressure(8000, times: 18);
        for (var round = 0; round < 40; round++)
        {
            _now += ReaderBackpressure.ProgressTimeout / 2;
            for (var read = 0; read < 4; read++) Assert.Equal(LogReadResult.Event, reader.ReadNext(out _, out _));

            Assert.NotEqual(0.0, AppendAndGetPressure(8000, times: 4));
        }
    }

    [Fact]
    public void Large_payloads_stored_outside_the_buffer_count_towards_backpressure()
    {
        var reader = _log.CreateReaderFromNow();
        using var registration = _log.Backpressure.TrackReader(reader);
        var countAtThreshold = (int)(DeliveryLog.LargePayloadTotalBytesMax * ReaderBackpressure.ThrottleThreshold / LargeBytes);
        for (var large = 0; large < countAtThreshold - 1; large++) Assert.Equal(0.0, AppendAndGetPressure(LargeBytes));
        Assert.NotEqual(0.0, AppendAndGetPressure(LargeBytes, times: 3));

        while (reader.ReadNext(out _, out _) == LogReadResult.Event)
        {
        }

        Assert.Equal(0.0, AppendAndGetPressure(1024));
    }

    [Fact]
    public void Removed_reader_causes_no_backpressure()
    {
        var registration = _log.Backpressure.TrackReader(_log.CreateReaderFromNow());
        using var other = _log.Backpressure.TrackReader(_log.CreateReaderFromNow());
        AppendAndGetPressure(16_000, times: 12);
        Assert.NotEqual(0.0, AppendAndGetPressure(1000));
        other.Dispose();
        Assert.NotEqual(0.0, AppendAndGetPressure(1000));

        registration.Dispose();

        Assert.Equal(0.0, AppendAndGetPressure(1000));
    }

    private double AppendAndGetPressure(int payloadBytes, int times = 1)
    {
        var payload = new byte[payloadBytes];
        for (var i = 0; i < times; i++)
            _log.Append(new Delivery(Ring, new Seq(++_counter), 0, new NodeId(1), 7, _counter, DeliveryLevel.Agreed, 0), payload, 0);
        _log.Publish();
        return _log.Backpressure.ComputePauseFraction(_now);
    }
}
