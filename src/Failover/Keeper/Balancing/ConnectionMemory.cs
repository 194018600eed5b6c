using System.Buffers.Binary;
using System.Net;

namespace Membership.Keeper.Balancing;

/// <summary>One connection or persistent client, and the mark of its server.</summary>
/// <param name="Key">The client's address, or <see cref="RuleTerms.Flow"/> with each field padded to four bytes.</param>
internal readonly record struct MapEntry(string Map, byte[] Key, uint Mark, TimeSpan ExpiresAt);

/// <summary>A copy of a balancer's maps, from which they are restored after a firewall reload has removed them. Thread-safe.</summary>
/// <remarks>
/// It consists of the last snapshot and the turns of round robin since then. A newer connection that the hash has placed needs no
/// entry, because every change of the hash is followed by a snapshot.
/// </remarks>
internal sealed class ConnectionMemory(TimeProvider time)
{
    private const string LongestTimeout = "timeout 25h";
    private const int Ipv6FlowBytes = 16;

    private readonly Lock _gate = new();
    private readonly List<MapEntry> _turns = [];
    private List<MapEntry> _snapshot = [];
    private int _epoch;
    private bool _isLost;

    /// <summary>Raised before the memory is read, so that the journal adds what the kernel still buffers.</summary>
    public event Action? Reading;

    /// <summary>Whether the kernel's maps were removed, and have not been restored yet.</summary>
    public bool IsLost
    {
        get => Volatile.Read(ref _isLost);
        set
        {
            lock (_gate) (_isLost, _epoch) = (value, _epoch + 1);
        }
    }

    public TimeSpan Now => time.GetElapsedTime(0);

    public void Add(MapEntry turn)
    {
        lock (_gate)
        {
            if (_turns.Count < RuleText.MapSize) _turns.Add(turn);
        }
    }

    public void Clear()
    {
        lock (_gate)
        {
            _turns.Clear();
            (_snapshot, _isLost, _epoch) = ([], false, _epoch + 1);
        }
    }

    /// <summary>Call before the maps are read. The result is for <see cref="TryReplace"/>.</summary>
    public (int Epoch, int Turns) BeginSnapshot()
    {
        Reading?.Invoke();
        lock (_gate) return (_epoch, _turns.Count);
    }

    /// <summary>Returns false if the maps were missing at some time since the snapshot began.</summary>
    public bool TryReplace((int Epoch, int Turns) begun, List<MapEntry> snapshot)
    {
        lock (_gate)
        {
            if (_isLost || begun.Epoch != _epoch) return false;
            _snapshot = snapshot;
            _turns.RemoveRange(0, begun.Turns);
            return true;
        }
    }

    /// <summary>Returns the unexpired entries of a map in the language of <c>nft</c>, newest first.</summary>
    public List<string> FormatElements(string map)
    {
        Reading?.Invoke();
        var now = Now;
        long SecondsLeft(MapEntry entry) => (long)Math.Ceiling((entry.ExpiresAt - now).TotalSeconds);
        lock (_gate)
        {
            return
            [
                .. _snapshot.Concat(_turns).Reverse().Where(entry => entry.Map == map && entry.ExpiresAt > now)
                    .Select(static entry => (Key: FormatKey(entry), Entry: entry)).DistinctBy(static each => each.Key)
                        .Take(RuleText.MapSize)
                    .Select(each => $"{each.Key} {LongestTimeout} expires {SecondsLeft(each.Entry)}s : {each.Entry.Mark}"),
            ];
        }
    }

    private static string FormatKey(MapEntry entry)
    {
        var key = entry.Key.AsSpan();
        if (entry.Map == RuleTerms.ClientsMap) return new IPAddress(key).ToString();
        if (key.Length == Ipv6FlowBytes) return $"0x{Convert.ToHexString(key[..^4])} . 0x{Convert.ToHexString(key[^4..])}";
        var (from, to) = (BinaryPrimitives.ReadUInt16BigEndian(key[^8..]), BinaryPrimitives.ReadUInt16BigEndian(key[^4..]));
        return $"{new IPAddress(key[..^8])} . {from} . {to}";
    }
}
