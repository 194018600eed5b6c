using Membership.Client.Replicas;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests the versions, expiry and snapshots of one replica's dictionary, with a controlled clock.</summary>
public sealed class DictionaryStateTests
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    private readonly FakeTimeProvider _time = new();
    private readonly DictionaryState _state;

    public DictionaryStateTests() => _state = new DictionaryState(_time);

    [Fact]
    public void Snapshot_without_stamps_opens_with_the_versions_of_a_replica_that_applied_its_commands()
    {
        byte[] snapshot = [1, 0, 0, 0, 1, (byte)'a', 1, 0, 7];
        Assert.Equal([1, 0, 1, 0, (byte)'a', 7], Set("a", 7));
        _state.Apply(Set("a", 7));

        var loaded = Load(snapshot, _time);

        Assert.Equal([7], loaded.Find("a")?.Value);
        Assert.Equal(GetVersion(_state, "a"), GetVersion(loaded, "a"));
        Assert.Equal(Save(_state), Save(loaded));
    }

    [Fact]
    public void Versions_are_equal_on_a_replica_that_loaded_before_or_after_the_first_batch()
    {
        foreach (byte value in new byte[] { 1, 2, 3 }) _state.Apply(Set("a", value));
        var early = Load(Save(_state), _time);
        foreach (byte[] command in new[] { Set("b", 1, Minute), Set("c", 1) }) Assert.True(_state.Apply(command) && early.Apply(command));
        var late = Load(Save(_state), _time);
        foreach (var state in new[] { _state, early, late }) state.Apply(Set("d", 1));

        Assert.All("abcd", key => Assert.Single(new[] { _state, early, late }.Select(state => GetVersion(state, $"{key}")).Distinct()));
    }

    [Fact]
    public void Version_does_not_return_with_its_value()
    {
        _state.Apply(Set("a", 1));
        List<EntryVersion> versions = [GetVersion(_state, "a")];
        _state.Apply(BatchCommand.Encode([]));

        foreach (byte value in new byte[] { 1, 2, 1 })
        {
            _state.Apply(DictionaryCommand.Encode(DictionaryAction.Remove, "a", [], []));
            _state.Apply(Set("a", value));
            versions.Add(GetVersion(_state, "a"));
        }

        Assert.Distinct(versions);
    }

    [Fact]
    public void Version_of_a_lost_write_does_not_match_the_write_that_took_its_place()
    {
        _state.Apply(BatchCommand.Encode([]));
        var nextGeneration = Load(Save(_state), _time);
        _state.Apply(Set("a", 1));
        nextGeneration.Apply(Set("a", 2));

        Assert.False(nextGeneration.Apply(BatchCommand.Encode([new(StepKind.Remove, "a", GetVersion(_state, "a"), [], null)])));
    }

    [Fact]
    public void Entry_stays_until_its_removal_is_applied_and_a_renewal_defeats_that()
    {
        foreach (string key in new[] { "idle", "renewed", "permanent" }) _state.Apply(Set(key, 1, Minute));
        _state.Apply(Set("endless", 1, TimeSpan.MaxValue - TimeSpan.FromTicks(1)));
        _time.Advance(Minute - TimeSpan.FromTicks(1));
        Assert.Empty(GetRemovals(_state));
        _time.Advance(TimeSpan.FromTicks(1));
        byte[] removal = Assert.Single(GetRemovals(_state));
        Assert.Equal(4, _state.Count);

        foreach (byte[] command in new[] { Set("renewed", 1, Minute), Set("permanent", 1), removal }) _state.Apply(command);

        Assert.Equal(["endless", "permanent", "renewed"], _state.Capture().Select(static entry => entry.Key).Order());
        Assert.Empty(GetRemovals(_state));
    }

    [Fact]
    public void Snapshot_carries_the_remaining_life_to_a_replica_with_another_clock()
    {
        var otherTime = new FakeTimeProvider(_time.GetUtcNow().AddYears(10));
        _state.Apply(Set("a", 1, 3 * Minute));
        _time.Advance(Minute);
        var loaded = Load(Save(_state), otherTime);

        otherTime.Advance(Minute);
        Assert.Empty(GetRemovals(loaded));
        otherTime.Advance(Minute);
        _state.Apply(Assert.Single(GetRemovals(loaded)));

        Assert.Equal(0, _state.Count);
    }

    [Fact]
    public void Many_removals_are_split_and_repeated_only_after_their_write_has_failed()
    {
        for (int key = 0; key < 100; key++) _state.Apply(Set($"{key}".PadRight(key == 0 ? 64_511 : 2000), 1, Minute));
        _time.Advance(Minute);
        var outstanding = new TaskCompletionSource();
        _state.RemoveExpired(_ => outstanding.Task);
        Assert.Empty(GetRemovals(_state));
        outstanding.SetException(new TimeoutException());
        List<byte[]> removals = [];
        Assert.True(SpinWait.SpinUntil(() => (removals = GetRemovals(_state)).Count > 0, Minute));

        Assert.All(removals, command => Assert.True(command.Length <= ReplicaLimits.CommandBytesMax && _state.Apply(command)));
        Assert.Equal(0, _state.Count);
    }

    [Fact]
    public void Reader_that_meets_a_batch_sees_all_of_it()
    {
        bool sawBoth = false;
        using var hasStarted = new ManualResetEventSlim();
        var reader = new Thread(() =>
        {
            hasStarted.Set();
            sawBoth = _state.Find("a") is not null && _state.Find("b") is not null;
        });
        _state.OnChanged = (key, _) =>
        {
            if (key is not "a") return;
            reader.Start();
            hasStarted.Wait();
            SpinWait.SpinUntil(() => reader.ThreadState != ThreadState.Running, Minute);
        };

        _state.Apply(BatchCommand.Encode([new(StepKind.Set, "a", null, [], null), new(StepKind.Set, "b", null, [], null)]));
        reader.Join();

        Assert.True(sawBoth);
    }

    [Fact]
    public void Overwriting_allocates_no_key()
    {
        byte[] command = Set(new string('k', 1000), 1);
        _state.Apply(command);
        _state.Apply(command);

        long before = GC.GetAllocatedBytesForCurrentThread();
        _state.Apply(command);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 1, 999);
    }

    private static byte[] Set(string key, byte value) => DictionaryCommand.Encode(DictionaryAction.Set, key, [value], []);

    private static byte[] Set(string key, byte value, TimeSpan timeToLive) =>
        BatchCommand.Encode([new(StepKind.Set, key, null, [value], timeToLive)]);

    private static EntryVersion GetVersion(DictionaryState state, string key) => Assert.NotNull(state.Find(key)).ComputeVersion();

    private static DictionaryState Load(byte[] snapshot, TimeProvider time) => DictionaryState.Load(new MemoryStream(snapshot), time);

    private static byte[] Save(DictionaryState state)
    {
        using var target = new MemoryStream();
        Assert.True(state.Save(1)(target).IsCompletedSuccessfully);
        return target.ToArray();
    }

    private static List<byte[]> GetRemovals(DictionaryState state)
    {
        List<byte[]> commands = [];
        state.RemoveExpired(command =>
        {
            commands.Add(command);
            return Task.CompletedTask;
        });
        return commands;
    }
}
