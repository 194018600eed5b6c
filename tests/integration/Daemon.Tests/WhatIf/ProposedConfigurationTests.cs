using System.Text;
using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.WhatIf;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.WhatIf;

/// <summary>Tests what <c>mbr whatif</c> reports about a proposed configuration file before it is applied.</summary>
public sealed class ProposedConfigurationTests
{
    private static readonly NodeId[] Members = [new(1), new(2), new(3)];

    [Fact]
    public void Notes_list_reloadable_changes_restart_changes_and_absent_new_voters_separately()
    {
        var notes = ProposedConfiguration.Parse(CreateProposal(BuildYaml(4, "datagram_max: 9000B")), ActiveConfiguration, Members).Notes;

        Assert.Equal(3, notes.Count);
        Assert.Contains("nodes.n4.votes: none -> 1", notes[0], StringComparison.Ordinal);
        Assert.StartsWith("Changes that need a restart: datagram_max", notes[1], StringComparison.Ordinal);
        Assert.Contains("n4 is not running yet but will have votes", notes[2], StringComparison.Ordinal);
    }

    [Fact]
    public void Unchanged_file_produces_no_notes() =>
        Assert.Empty(ProposedConfiguration.Parse(CreateProposal(BuildYaml(3)), ActiveConfiguration, Members).Notes);

    [Fact]
    public void Configuration_error_is_reported_with_file_name_and_line()
    {
        var refused = Assert.Throws<RpcException>(
            static () => ProposedConfiguration.Parse(CreateProposal(BuildYaml(3, "timing: soon")), ActiveConfiguration, Members));

        Assert.Equal(StatusCode.InvalidArgument, refused.StatusCode);
        Assert.Contains("new.yaml:3", refused.Status.Detail, StringComparison.Ordinal);
    }

    // Not null: the file is valid.
    private static ClusterConfiguration ActiveConfiguration =>
        ConfigurationReader.Read("/m.yaml", Encoding.UTF8.GetBytes(BuildYaml(3)), "n2").Configuration!;

    private static Proto.SupposedFile CreateProposal(string text) =>
        new() { Name = "new.yaml", Yaml = Google.Protobuf.ByteString.CopyFromUtf8(text) };

    private static string BuildYaml(int nodes, string extraYaml = "timing: lan") =>
        $"cluster: lab\nkey_file: k\n{extraYaml}\nnodes:\n"
        + $"{string.Concat(Enumerable.Range(1, nodes).Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"))}";
}
