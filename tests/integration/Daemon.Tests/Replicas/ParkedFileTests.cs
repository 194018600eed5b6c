using Google.Protobuf;
using Grpc.Core;
using Membership.Client.Replicas;
using Membership.Daemon.Replicas;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Replicas;

public sealed class ParkedFileTests : IDisposable
{
    private static readonly ReplicaId Replica = new(-7);
    private static readonly ByteString Content = ByteString.CopyFromUtf8("sessions");

    private readonly DirectoryInfo _state = Directory.CreateTempSubdirectory("parked-");
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UnixEpoch.AddYears(57));
    private readonly List<string> _warnings = [];

    private string FilePath => $"{_state}/parked/{Replica}";

    public void Dispose() => _state.Delete(recursive: true);

    [Fact]
    public async Task File_is_private_and_outlasts_its_daemon()
    {
        var stored = await StoreAsync(Open(), Content, ByteString.Empty);

        var store = Open();

        Assert.Equal((stored, Content), (store.Find(Replica), store.ReadChunk(Replica, stored.Sha256, 0)));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(FilePath));
    }

    [Fact]
    public async Task Damage_to_any_byte_makes_the_file_missing()
    {
        var stored = await StoreAsync(Open(), Content, ByteString.Empty);
        var intact = await File.ReadAllBytesAsync(FilePath);

        for (var index = 0; index < intact.Length; index++)
        {
            await File.WriteAllBytesAsync(FilePath, [.. intact[..index], (byte)~intact[index], .. intact[(index + 1)..]]);

            Assert.Null(Open().ReadChunk(Replica, stored.Sha256, 0));
            Assert.Equal((false, index + 1), (File.Exists(FilePath), _warnings.Count));
        }
    }

    [Fact]
    public async Task Interrupted_attempt_leaves_the_earlier_file_and_nothing_else()
    {
        var store = Open();
        var stored = await StoreAsync(store, Content, ByteString.Empty);

        await Assert.ThrowsAsync<RpcException>(() => StoreAsync(store, ByteString.CopyFromUtf8("half")));

        Assert.Equal(Content, store.ReadChunk(Replica, stored.Sha256, 0));
        Assert.Equal([FilePath], Directory.GetFiles($"{_state}/parked"));
        Assert.Empty(store.Pending);
    }

    [Fact]
    public void Age_ignores_the_wall_clock_within_a_boot_and_waits_for_it_after_one()
    {
        var (sinceBoot, isSynchronized) = (TimeSpan.FromHours(1), false);
        var parkedAt = CreateClock("first").Date(TimeSpan.FromMinutes(1));
        sinceBoot += TimeSpan.FromMinutes(2);
        _time.Advance(TimeSpan.FromMinutes(9));
        var (same, next) = (CreateClock("first"), CreateClock("second"));

        Assert.Equal((true, TimeSpan.FromMinutes(3)), (same.CanTellAge(parkedAt), same.GetAge(parkedAt)));
        Assert.False(next.CanTellAge(parkedAt));
        isSynchronized = true;
        Assert.Equal((true, TimeSpan.FromMinutes(10)), (next.CanTellAge(parkedAt), next.GetAge(parkedAt)));
        isSynchronized = false;
        _time.Advance(TimeSpan.FromSeconds(30));
        Assert.True(next.CanTellAge(parkedAt));
        Assert.Null(next.GetAge(parkedAt with { Wall = _time.GetUtcNow().AddSeconds(1) }));
        Assert.Null(same.GetAge(same.Date(null)));

        ParkingClock CreateClock(string boot) => new(_time, boot, () => sinceBoot, () => isSynchronized);
    }

    private ParkedFileStore Open() => new ParkedFileStore(_state.FullName, _warnings.Add).Open();

    private Task<ParkedFile> StoreAsync(ParkedFileStore store, params ByteString[] chunks)
    {
        var rest = new Queue<ByteString>(chunks);
        return store.StoreAsync(
            "@cache/shop", Replica,
            () => Task.FromResult(rest.TryDequeue(out var next) ? next : throw new RpcException(Status.DefaultCancelled)),
            new ParkedTime("boot", TimeSpan.FromSeconds(-1), _time.GetUtcNow()));
    }
}
