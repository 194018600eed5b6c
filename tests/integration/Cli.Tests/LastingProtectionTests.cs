using Google.Protobuf;
using Membership.Changes;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests the key that keeps a service exclusive when one of its nodes cannot be fenced.</summary>
public sealed class LastingProtectionTests
{
    private const string Fence = ", fence: { agent: fence_ipmilan, ip: 10.0.9.1 }";

    [Theory]
    [InlineData(true, true, "", "", ", exclusive: true")]
    [InlineData(true, false, Fence, "", ", exclusive: true")]   // the same draft again
    [InlineData(true, true, "", ", health: { tcp: \"n1:80\" }", ", health: { tcp: \"n1:80\", kill_after: 5s }, exclusive: true")]
    [InlineData(true, true, "", ", exclusive: false", ", exclusive: false")]
    [InlineData(true, false, "", "", "")]   // the operator has deleted the key in a cluster without fencing
    [InlineData(false, true, Fence, "", "")]   // a surplus copy has kept the service ordinary
    public void Key_is_written_for_a_service_that_would_otherwise_become_ordinary(
        bool isExclusive, bool isByDefault, string fence, string keys, string expectedKeys)
    {
        var table = new ResourceTable
        {
            Resources = { new ResourceStatus { Name = "web", Exclusive = isExclusive, ProtectedByDefault = isByDefault } },
        };

        var change = LastingProtection.AddTo(new ConfigurationChange(ByteString.CopyFromUtf8(CreateFile(fence, keys)), 1), table);

        Assert.Equal(CreateFile(fence, expectedKeys), change.File.ToStringUtf8());
        Assert.Equal(keys == expectedKeys ? 0 : 1, change.Warnings.Count);
    }

    private static string CreateFile(string fence, string keys) => $$"""
        cluster: c
        key_file: k
        nodes:
          - { name: n1, id: 1, links: ["10.0.0.1:5405"]{{fence}} }
          - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
        resources:
          - { name: web, type: systemd, unit: nginx{{keys}} }   # the site

        """;
}
