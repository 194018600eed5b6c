using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Xml.Linq;
using Membership.AspNetCore.DataProtection;
using Membership.AspNetCore.Tests.Caching;
using Membership.Client;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Membership.AspNetCore.Tests.DataProtection;

/// <summary>Tests the Data Protection keys in checkpoints. The daemon's tests show that the role read cannot obtain them.</summary>
public sealed class KeyRingTests : CacheInstances
{
    [Fact(Timeout = Limit)]
    public async Task Encrypted_key_is_split_and_outlasts_all_instances_and_daemons()
    {
        using var rsa = RSA.Create(2048);
        using var certificate = new CertificateRequest("CN=keys", rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        var first = await StartAsync(1, Register);
        string payload = GetProtector(first).Protect("alice");
        await first.StopAsync();
        foreach (int node in Cluster.Nodes) Cluster.Crash(node);
        foreach (int node in Cluster.Nodes) Cluster.Start(node);
        await Cluster.SettleAsync();

        Assert.Equal("alice", GetProtector(await StartAsync(2, Register)).Unprotect(payload));
        var stored = await Cluster.Client(3).Checkpoints.ListAsync();
        Assert.Equal(["@secret/keys/default/1", "@secret/keys/default/1"], stored.Select(static each => each.Name.Split('-')[0]));

        void Register(IServiceCollection services) =>
            services.AddDataProtection().PersistKeysToMembership().ProtectKeysWithCertificate(certificate);
    }

    [Fact]
    public void Instances_that_found_the_ring_empty_agree_on_one_key()
    {
        var (first, second) = (Open(1, "a"), Open(2, "a"));
        Assert.Empty(first.GetAllElements().Concat(second.GetAllElements()));

        first.StoreElement(CreateKey("first", days: 0), "");
        second.StoreElement(CreateKey("concurrent", days: 0), "");
        second.StoreElement(CreateKey("successor", days: 90), "");
        first.StoreElement(new XElement("revocation", new XAttribute("id", "revocation")), "");
        first.StoreElement(CreateKey("replacement", days: 0), "");
        first.StoreElement(CreateKey("explicit", days: 0), "");
        Open(3, "a/1").StoreElement(CreateKey("other ring", days: 0), "");

        Assert.Equal(
            ["first", "successor", "revocation", "replacement", "explicit"],
            second.GetAllElements().Select(static element => (string?)element.Attribute("id")));
    }

    [Fact]
    public void Ring_that_several_instances_copy_has_each_key_once()
    {
        XElement[] keys = [CreateKey("first", days: 0), CreateKey("simultaneous", days: 0), CreateKey("successor", days: 90)];

        foreach (var ring in new[] { Open(1, "a"), Open(2, "a") })
        {
            foreach (var key in keys) ring.StoreElement(key, "");
        }

        Assert.Equal(keys.Select(static key => $"{key}"), Open(3, "a").GetAllElements().Select(static key => $"{key}"));
    }

    [Fact(Timeout = Limit)]
    public async Task Key_that_does_not_fit_leaves_no_parts_and_a_missing_part_is_an_error()
    {
        var (ring, checkpoints) = (Open(1, "a"), Cluster.Client(1).Checkpoints);
        ring.StoreElement(new XElement("key", new string('x', 120_000)), "");
        var stored = await checkpoints.ListAsync();

        var refusal = Assert.Throws<CheckpointException>(() => ring.StoreElement(new XElement("key", new string('x', 10_000)), ""));
        Assert.Equal((CheckpointError.Full, stored.Count), (refusal.Error, (await checkpoints.ListAsync()).Count));
        await checkpoints.DeleteAsync(stored[^1].Name, stored[^1].Version);

        Assert.Contains(stored[^1].Name, Assert.Throws<InvalidDataException>(ring.GetAllElements).Message, StringComparison.Ordinal);
    }

    [Fact(Timeout = Limit)]
    public async Task Instance_is_ready_once_it_has_loaded_the_keys()
    {
        Cluster.Crash(1);
        var host = await StartAsync(1, static services => services.AddDataProtection().PersistKeysToMembership());
        Assert.Equal(HealthStatus.Unhealthy, (await CheckAsync(host, "membership-key-ring")).Status);

        Cluster.Start(1);
        await Cluster.SettleAsync();
        while ((await CheckAsync(host, "membership-key-ring")).Status != HealthStatus.Healthy) await Task.Yield();
        Cluster.Crash(1);

        Assert.Equal(HealthStatus.Healthy, (await CheckAsync(host, "membership-key-ring")).Status);
    }

    [Fact(Timeout = Limit)]
    public async Task Loads_during_an_outage_repeat_its_failure_without_asking_the_daemon()
    {
        var ring = Open(1, "a");
        Cluster.Crash(1);

        var first = Assert.ThrowsAny<MembershipException>(ring.GetAllElements);
        Assert.Same(first, Assert.Throws<MembershipException>(ring.GetAllElements).InnerException);

        Cluster.Start(1);
        await Cluster.SettleAsync();
        await Cluster.WaitUntilAsync(() => Record.Exception(ring.GetAllElements) is null);
    }

    [Fact]
    public void No_key_is_stored_while_an_older_daemon_could_show_it() =>
        Assert.Throws<MembershipException>(static () => CheckpointKeyRepository.ThrowIfSecretsAreVisible(6));

    private static IDataProtector GetProtector(IHost host) => host.Services.GetDataProtector("test");

    private static XElement CreateKey(string id, int days) => new(
        "key", new XAttribute("id", id), new XElement("activationDate", DateTimeOffset.UtcNow.AddDays(days)),
        new XElement("expirationDate", DateTimeOffset.UtcNow.AddDays(days + 90)));

    private CheckpointKeyRepository Open(int node, string name) => new(Cluster.Client(node), name);
}
