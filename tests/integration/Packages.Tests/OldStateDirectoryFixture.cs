using Membership.Grpc.Unix;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>Runs the current daemon on a state directory that a daemon of commit 6c4d0cd wrote.</summary>
public sealed class OldStateDirectoryFixture : IAsyncLifetime, IAsyncDisposable
{
    /// <summary>The highest ring sequence number that the state directory has reserved.</summary>
    public const ulong LastReservedRingSequence = 1024;

    /// <summary>The node's votes, as changed at runtime on the old daemon. The configuration file gives the node one vote.</summary>
    public const ulong Votes = 3;

    /// <summary>The quorum epoch in the state directory, which is the number of its last primary view.</summary>
    public const ulong Epoch = 2;

    private static readonly TimeSpan ExclusiveQuorumTimeout = TimeSpan.FromSeconds(30);
    private readonly LoopbackCluster _cluster = new(nodes: 1);

    public string Socket => _cluster.GetSocketPath(1);

    /// <inheritdoc/>
    public async Task InitializeAsync()
    {
        var state = Directory.CreateDirectory(
            Path.Combine(_cluster.Folder, "state1"), UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute).FullName;
        foreach (var recorded in Directory.GetFiles(Path.Combine(AppContext.BaseDirectory, "Data", "state")))
        {
            var file = Path.Combine(state, Path.GetFileName(recorded));
            File.Copy(recorded, file);
            File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }

        await _cluster.StartAllAsync();
        using var channel = UnixChannel.Open(Socket);
        var quorum = new QuorumService.QuorumServiceClient(channel);
        await Eventually.HoldsAsync("a node with exclusive quorum", ExclusiveQuorumTimeout, async () =>
            (await quorum.GetQuorumAsync(new GetQuorumRequest())).Quorum is { QuorateForMs: > 0, ExclusiveInMs: 0 }, () => _cluster.Log);
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();
}
