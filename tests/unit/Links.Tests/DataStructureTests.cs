namespace Membership.Links.Tests;

/// <summary>Tests fragment reassembly and the packet loss meter in isolation.</summary>
public sealed class DataStructureTests
{
    [Fact]
    public void Shuffled_and_duplicated_fragments_complete_the_frame_once()
    {
        var reassembly = new FragmentReassembler();
        var frame = SendTests.CreatePayload(1050);
        var order = Enumerable.Range(0, 11).Concat(Enumerable.Range(0, 11)).ToArray();
        new Random(3).Shuffle(order);

        var complete = 0;
        foreach (var index in order)
        {
            if (Add(reassembly, 1, index, frame, out var whole) != FragmentReassembler.Outcome.Complete) continue;
            complete++;
            Assert.Equal(frame, whole);
        }

        Assert.Equal(1, complete);
    }

    [Fact]
    public void Frame_evicted_by_newer_frames_never_completes()
    {
        var reassembly = new FragmentReassembler();
        var frame = SendTests.CreatePayload(200);
        Add(reassembly, 1, 0, frame, out _);
        for (uint number = 2; number <= 5; number++) Add(reassembly, number, 0, frame, out _);

        Assert.Equal(FragmentReassembler.Outcome.Rejected, Add(reassembly, 1, 1, frame, out _));
        Assert.Equal(FragmentReassembler.Outcome.Complete, Add(reassembly, 5, 1, frame, out _));
    }

    [Fact]
    public void Fragment_with_a_conflicting_frame_size_is_rejected()
    {
        var reassembly = new FragmentReassembler();
        reassembly.Add(new FragmentHeader(1, 0, 2, 200, 100), new byte[100], out _);

        Assert.Equal(FragmentReassembler.Outcome.Rejected, reassembly.Add(new FragmentHeader(1, 1, 2, 199, 100), new byte[99], out _));
    }

    [Fact]
    public void Frames_are_accepted_after_the_frame_number_jumps_by_more_than_half_its_range()
    {
        var reassembly = new FragmentReassembler();
        var frame = SendTests.CreatePayload(200);
        Add(reassembly, 1, 0, frame, out _);

        Add(reassembly, 3u << 30, 0, frame, out _);

        Assert.Equal(FragmentReassembler.Outcome.Complete, Add(reassembly, 3u << 30, 1, frame, out _));
    }

    [Fact]
    public void Frame_numbers_wrap_around()
    {
        var reassembly = new FragmentReassembler();
        var frame = SendTests.CreatePayload(200);
        foreach (var number in new[] { uint.MaxValue - 1, uint.MaxValue, 0u, 1u, 2u })
        {
            Add(reassembly, number, 0, frame, out _);
            Assert.Equal(FragmentReassembler.Outcome.Complete, Add(reassembly, number, 1, frame, out _));
        }
    }

    [Fact]
    public void Frame_numbers_may_restart_after_a_reassembly_reset()
    {
        var reassembly = new FragmentReassembler();
        var frame = SendTests.CreatePayload(200);
        Add(reassembly, 1000, 0, frame, out _);

        reassembly.Reset();

        Add(reassembly, 1, 0, frame, out _);
        Assert.Equal(FragmentReassembler.Outcome.Complete, Add(reassembly, 1, 1, frame, out _));
    }

    [Theory]
    [InlineData(5, 1, true)]
    [InlineData(40, 1, false)]
    [InlineData(200, 40, false)]
    public void Only_frequent_and_heavy_loss_is_steady(uint period, uint lostInARow, bool isSteady)
    {
        var meter = new LossMeter();

        for (uint sequence = 1; sequence <= 450; sequence++)
        {
            if (sequence % period >= lostInARow) meter.Record(new Instant(sequence * 100_000_000L), sequence);
        }

        Assert.Equal(isSteady, meter.IsLossSteady);
    }

    [Fact]
    public void Loss_rate_is_the_fraction_of_reports_missing_in_the_last_minute()
    {
        var meter = new LossMeter();
        var now = new Instant(5_000_000_000);
        Assert.Null(meter.LossRate);
        for (uint sequence = 1; sequence <= 400; sequence++)
        {
            now += TimeSpan.FromMilliseconds(100);
            if (sequence % 4 != 0) meter.Record(now, sequence);
        }
        Assert.InRange(meter.LossRate ?? 0, 0.23, 0.27);

        for (uint sequence = 401; sequence <= 1100; sequence++)
        {
            now += TimeSpan.FromMilliseconds(100);
            meter.Record(now, sequence);
        }
        Assert.Equal(0, meter.LossRate);
    }

    [Fact]
    public void Reordered_reports_do_not_count_as_loss()
    {
        var meter = new LossMeter();
        var now = new Instant(5_000_000_000);
        foreach (uint sequence in new uint[] { 1, 3, 2, 4, 6, 5, uint.MaxValue, 0, 1 }) meter.Record(now, sequence);

        Assert.Equal(0, meter.LossRate);
    }

    private static FragmentReassembler.Outcome Add(FragmentReassembler reassembly, uint number, int index, byte[] frame, out byte[] whole)
    {
        var header = new FragmentHeader(number, (byte)index, (byte)((frame.Length + 99) / 100), frame.Length, 100);
        var outcome = reassembly.Add(header, frame.AsSpan(header.Offset, Math.Min(100, frame.Length - header.Offset)), out var bytes);
        whole = bytes.ToArray();
        return outcome;
    }
}
