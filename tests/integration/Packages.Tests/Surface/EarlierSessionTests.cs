using System.Net.Sockets;
using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Tests that a chosen lease, the sessions of the web page and a rotated cluster key, saved under an earlier release, work with the
/// current programs (see Data/record-sessions.sh).
/// </summary>
/// <remarks>This test runs alone, because the key rotation gives each keeper only 8 s to start and respond.</remarks>
[CollectionDefinition(nameof(EarlierSessionTests), DisableParallelization = true)]
[Collection(nameof(EarlierSessionTests))]
[Trait("Depth", "daemons")]
public sealed class EarlierSessionTests
{
    private const uint RecordedLeaseMilliseconds = 3_600_000;

    private static readonly string[] Nodes = ["n1", "n2"];

    private static DateTime Deadline => DateTime.UtcNow + ProgramsUnderTest.HangTimeout;

    // These checks share one test because starting the cluster takes most of the time.
    [Theory]
    [InlineData("4b542a6b")]
    [InlineData("e68b6136")]
    [InlineData("96492a37")]
    public async Task Chosen_lease_page_sessions_and_rotated_key_of_a_release_survive(string release)
    {
        await using var cluster = new UpgradedCluster(release, "sessions");
        var keys = ReadKeys(cluster, "n1");
        await cluster.PrepareAsync();

        foreach (var node in Nodes)
        {
            PostponeSessionExpiry(Path.Combine(cluster.Folder, node, "page-sessions"));
            cluster.StartNode(node, $"etc-{node}/membership.yaml");
        }

        await cluster.WaitForJsonAsync("the lock table", "lock list", list => list.GetProperty("quorate").GetBoolean());
        using var channel = ClientChannel.Open("http://localhost", token => ConnectAsync(cluster, token), int.MaxValue);

        await AssertLeaseProtectsItsLockAsync(cluster, new LockService.LockServiceClient(channel));
        await AssertOnlyTheOpenSessionIsValidAsync(cluster, new LoginService.LoginServiceClient(channel));
        AssertKeyRotationContinues(cluster, keys);
        cluster.AssertHistoriesAreListed();
    }

    // A session lasts a week at most. ProtoTests pins the message, so rewriting the file cannot hide a change of its format.
    private static void PostponeSessionExpiry(string path)
    {
        var saved = ListLoginsResponse.Parser.ParseFrom(File.ReadAllBytes(path));
        Assert.Equal([true, false], saved.Sessions.Select(session => session.Revoked));
        foreach (var session in saved.Sessions) session.ExpiresUnixMs = DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeMilliseconds();
        File.WriteAllBytes(path, saved.ToByteArray());
    }

    // The lease got its name under the key that the recorded rotation has retired.
    private static async Task AssertLeaseProtectsItsLockAsync(UpgradedCluster cluster, LockService.LockServiceClient locks)
    {
        var lease = JsonElement.Parse(cluster.ReadArchivedFile("lease.json"));
        var claim = new LockClaim { Lock = new() { Request = 1, Name = "report" }, Token = lease.GetProperty("token").GetUInt64() };
        var before = await locks.ListLocksAsync(new(), deadline: Deadline);
        Assert.Equal((1u, false), (before.UnlistedLeases, before.Clear));
        Assert.InRange(before.UnlistedMs, RecordedLeaseMilliseconds, 2 * RecordedLeaseMilliseconds);

        var resume = new LockResume { Session = lease.GetProperty("name").GetString(), ChosenLease = true };
        await Eventually.HoldsAsync("the lock is restored", ProgramsUnderTest.HangTimeout, () => RestoreAsync(locks, resume, claim));
    }

    // Locks can be restored once all ordinary leases have expired. Until then the daemon aborts the call, and a client tries again.
    private static async Task<bool> RestoreAsync(LockService.LockServiceClient locks, LockResume resume, LockClaim claim)
    {
        using var call = locks.Hold(deadline: Deadline);
        try
        {
            await call.RequestStream.WriteAsync(new() { Resume = resume });
            await call.RequestStream.WriteAsync(new() { Hello = new() { LeaseMs = RecordedLeaseMilliseconds } });
            await call.ResponseStream.ReadAllAsync().FirstAsync(response => response.Unlisted is not null);
        }
        catch (RpcException tooEarly) when (tooEarly.StatusCode == StatusCode.Aborted)
        {
            return false;
        }

        await call.RequestStream.WriteAsync(new() { Restore = new() { Locks = { claim } } });
        await call.ResponseStream.ReadAllAsync().FirstAsync(response => response.Resumed is not null);
        var after = await locks.ListLocksAsync(new(), deadline: Deadline);
        var holder = Assert.Single(Assert.Single(after.Locks).Holders);
        Assert.Equal((0u, claim.Token, RecordedLeaseMilliseconds), (after.UnlistedLeases, holder.Token, holder.LeaseMs));
        return true;
    }

    private static async Task AssertOnlyTheOpenSessionIsValidAsync(UpgradedCluster cluster, LoginService.LoginServiceClient logins)
    {
        var open = await PresentAsync("open-token");
        var refusal = await Assert.ThrowsAsync<RpcException>(() => PresentAsync("revoked-token"));

        var listed = Assert.Single(cluster.QueryMbrJson("page sessions", "n2").GetProperty("sessions").EnumerateArray());
        Assert.Equal((open.Session.Id, "operate"), (listed.GetProperty("id").GetString(), listed.GetProperty("role").GetString()));
        Assert.Equal(StatusCode.PermissionDenied, refusal.StatusCode);

        async Task<GetLoginResponse> PresentAsync(string file) =>
            await logins.GetLoginAsync(new(), [new("membership-login", cluster.ReadArchivedFile(file).Trim())], Deadline);
    }

    private static void AssertKeyRotationContinues(UpgradedCluster cluster, List<(string State, string Secret)> recorded)
    {
        Assert.Equal(["retired", "active"], recorded.Select(key => key.State));
        Assert.All(Nodes, node => Assert.Equal(recorded, ReadKeys(cluster, node)));

        cluster.RunMbrOrFail("key rotate");

        var rotated = ReadKeys(cluster, "n2");
        Assert.Equal(["retired", "retired", "active"], rotated.Select(key => key.State));
        Assert.Equal(recorded.Select(key => key.Secret), rotated.SkipLast(1).Select(key => key.Secret));
    }

    private static List<(string State, string Secret)> ReadKeys(UpgradedCluster cluster, string node) =>
    [
        .. cluster.ReadArchivedFile($"etc-{node}/cluster.key").Split('\n').Where(line => line is [not '#', ..])
            .Order(StringComparer.Ordinal).Select(line => line.Split(' ')).Select(fields => (fields[1], fields[2])),
    ];

    private static async Task<Stream> ConnectAsync(UpgradedCluster cluster, CancellationToken cancellationToken)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(Path.Combine(cluster.Folder, "n1.sock")), cancellationToken);
        return new NetworkStream(socket, ownsSocket: true);
    }
}
