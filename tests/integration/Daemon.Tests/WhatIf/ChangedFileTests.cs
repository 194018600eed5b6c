using System.Text;
using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Daemon.WhatIf;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.WhatIf;

/// <summary>Tests what <c>mbr whatif</c> reports about a proposed configuration file before it is applied.</summary>
public sealed class ChangedFileTests
{
    private static readonly NodeId[] Here = [new(1), new(2), new(3)];

    [Fact]
    public void What_a_reload_and_what_only_a_restart_brings_into_force_stand_apart_and_who_does_not_run_yet_is_named()
    {
        var notes = ProposedConfiguration.Parse(Of(File(4, "datagram_max: 9000B")), InForce, Here).Notes;

        Assert.Equal(3, notes.Count);
        Assert.Contains("nodes.n4.votes: none -> 1", notes[0], StringComparison.Ordinal);
        Assert.StartsWith("Changes that need a restart: datagram_max", notes[1], StringComparison.Ordinal);
        Assert.Contains("n4 is not running yet but will have votes", notes[2], StringComparison.Ordinal);
    }

    [Fact]
    public void The_same_file_has_nothing_to_tell() => Assert.Empty(ProposedConfiguration.Parse(Of(File(3)), InForce, Here).Notes);

    [Fact]
    public void Each_mistake_is_named_with_its_place()
    {
        var refused = Assert.Throws<RpcException>(static () => ProposedConfiguration.Parse(Of(File(3, "timing: soon")), InForce, Here));

        Assert.Equal(StatusCode.InvalidArgument, refused.StatusCode);
        Assert.Contains("new.yaml:3", refused.Status.Detail, StringComparison.Ordinal);
    }

    private static ClusterConfiguration InForce => ConfigurationReader.Read("/m.yaml", Encoding.UTF8.GetBytes(File(3)), "n2").Configuration!;   // not null: the file is valid

    private static Proto.SupposedFile Of(string text) => new() { Name = "new.yaml", Yaml = Google.Protobuf.ByteString.CopyFromUtf8(text) };

    private static string File(int nodes, string more = "timing: lan") =>
        $"cluster: lab\nkey_file: k\n{more}\nnodes:\n{string.Concat(Enumerable.Range(1, nodes).Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"))}";
}
