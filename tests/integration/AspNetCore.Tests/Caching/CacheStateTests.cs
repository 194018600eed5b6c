using Membership.AspNetCore.Caching;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.AspNetCore.Tests.Caching;

/// <summary>Tests the expiry, eviction and snapshots of one copy of a cache.</summary>
public sealed class CacheStateTests
{
    private const int SmallEntryBytes = CacheEntry.OverheadBytes + sizeof(char) + 1;

    private static readonly CacheLifetime Forever = new(TimeSpan.MaxValue, TimeSpan.Zero);
    private static readonly CacheLifetime Sliding = new(TimeSpan.MaxValue, TimeSpan.FromSeconds(100));

    private readonly FakeTimeProvider _time = new();
    private readonly CacheState _state;

    public CacheStateTests() => _state = new CacheState(_time, null);

    [Fact]
    public void Read_needs_no_touch_for_a_twentieth_of_the_window_and_the_entry_outlives_that_read_by_a_window()
    {
        _state.Apply(Set("a", Sliding));

        _time.Advance(TimeSpan.FromSeconds(4.9));
        Assert.Equal((true, false), (_state.Find("a", out bool needsTouch) is not null, needsTouch));
        _time.Advance(Sliding.Window);
        Assert.Equal((true, true), (_state.Find("a", out needsTouch) is not null, needsTouch));
        _time.Advance(TimeSpan.FromSeconds(0.1));
        Assert.Null(_state.Find("a", out _));
    }

    [Fact]
    public void Touch_defeats_an_expiry_but_never_undoes_a_removal()
    {
        foreach (string key in new[] { "touched", "idle", "removed" }) _state.Apply(Set(key, Sliding));
        _time.Advance(2 * Sliding.Window);

        Apply(
            _state, CacheCommands.Remove("removed"), CacheCommands.Touch("removed"), CacheCommands.Touch("touched"),
            Assert.Single(GetRemovals()));

        Assert.Equal((1, true), (_state.Count, _state.Find("touched", out _) is not null));
    }

    [Fact]
    public async Task Loaded_copy_evicts_in_the_same_order_and_expires_at_the_same_time()
    {
        foreach (char key in "abcdef") _state.Apply(Set($"{key}", Sliding));
        Apply(_state, CacheCommands.Touch("a"), Set("b", new(TimeSpan.FromSeconds(60), Sliding.Window)));
        _time.Advance(TimeSpan.FromSeconds(50));
        using var snapshot = new MemoryStream();
        await _state.Save(1)(snapshot);
        var loaded = new CacheState(_time, null).Load(new MemoryStream(snapshot.ToArray()));

        foreach (var state in new[] { _state, loaded }) state.Apply(Set("g", Forever, 4 * SmallEntryBytes));

        Assert.All([_state, loaded], static state => Assert.Equal(("abfg", 4 * SmallEntryBytes), (GetKeys(state), state.Size)));
        _time.Advance(TimeSpan.FromSeconds(10));
        Assert.All([_state, loaded], static state => Assert.Equal("afg", GetKeys(state)));
        _time.Advance(TimeSpan.FromSeconds(45));
        Assert.All([_state, loaded], static state => Assert.Equal("g", GetKeys(state)));
    }

    [Fact]
    public async Task Slow_load_lengthens_no_life()
    {
        foreach (char key in "abcdef") _state.Apply(Set($"{key}", new(TimeSpan.FromSeconds(60), TimeSpan.Zero)));
        using var snapshot = new MemoryStream();
        await _state.Save(1)(snapshot);

        _time.AutoAdvanceAmount = TimeSpan.FromSeconds(1);
        var loaded = new CacheState(_time, null).Load(new MemoryStream(snapshot.ToArray()));
        _time.AutoAdvanceAmount = TimeSpan.Zero;

        Assert.Single("abcdef".Select(key => loaded.Find($"{key}", out _)!.Limit).Distinct());
    }

    [Fact]
    public void Value_that_lacks_a_part_leaves_the_old_one_and_no_parts()
    {
        _state.Apply(Set("a", Forever));
        byte[][] commands = CacheCommands.Set("a", new(new byte[150_000]), Forever, long.MaxValue);
        Apply(_state, commands[0], commands[2]);

        Assert.False(_state.Apply(commands[^1]));

        Assert.Equal(("a", SmallEntryBytes), (GetKeys(_state), _state.Size));
    }

    [Fact]
    public void Parts_of_a_dead_writer_count_until_they_expire()
    {
        Apply(_state, CacheCommands.Set("a", new(new byte[150_000]), Forever, long.MaxValue)[..^1]);
        Assert.InRange(_state.Size, 140_000, 150_000);

        _time.Advance(TimeSpan.FromMinutes(2));
        _state.Apply(Assert.Single(GetRemovals()));

        Assert.Equal((0, 0), (_state.Count, _state.Size));
    }

    [Fact]
    public void Only_writes_and_removals_delay_the_reads_of_their_key()
    {
        string key = new('\u00e4', CacheCommands.KeyBytesMax / 2);
        byte[][] commands =
            [.. CacheCommands.Set(key, new(new byte[94 << 10]), Forever, 1), CacheCommands.Remove("a"), CacheCommands.Touch("a")];

        Assert.Equal(
            [null, CacheCommands.Hash(key), CacheCommands.Hash("a"), null], commands.Select(static each => CacheCommands.KeyOf(each)));
        Assert.All(commands, static command => Assert.InRange(command.Length, 1, 64 << 10));
    }

    [Fact]
    public void Longest_lifetimes_do_not_overflow()
    {
        _time.Advance(TimeSpan.FromDays(1));

        Apply(_state, Set("a", new(TimeSpan.MaxValue - TimeSpan.FromTicks(1), TimeSpan.MaxValue)));

        Assert.Equal("a", GetKeys(_state));
    }

    private static byte[] Set(string key, CacheLifetime lifetime, long sizeLimit = long.MaxValue) =>
        Assert.Single(CacheCommands.Set(key, new([1]), lifetime, sizeLimit));

    private static void Apply(CacheState state, params byte[][] commands) => Assert.All(commands, each => Assert.True(state.Apply(each)));

    private static string GetKeys(CacheState state) => string.Concat("abcdefg".Where(key => state.Find($"{key}", out _) is not null));

    private List<byte[]> GetRemovals()
    {
        List<byte[]> commands = [];
        _state.RemoveExpired(command =>
        {
            commands.Add(command);
            return Task.CompletedTask;
        });
        return commands;
    }
}
