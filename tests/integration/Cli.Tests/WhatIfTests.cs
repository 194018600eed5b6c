using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests the simulation request that <c>mbr whatif</c> sends and how the command prints the result.</summary>
public sealed class WhatIfTests
{
    private static readonly ResourceTable CurrentResources = new()
    {
        Quorate = true,
        Resources =
        {
            new ResourceStatus { Name = "web", State = ResourceState.Running, Owner = 1 },
            new ResourceStatus { Name = "a<b", State = ResourceState.Running, Owner = 2 },
        },
        Nodes = { new ResourceNode { Node = 1, Name = "n1", Present = true }, new ResourceNode { Node = 2, Name = "n2", Present = true } },
    };

    private static FakeDaemon CreateDaemon(Func<SimulateRequest, SimulateResponse> simulate) =>
        new() { Status = SampleClusterStatuses.Healthy(), Resources = CurrentResources, OnSimulate = simulate };

    [Fact]
    public async Task All_simulated_events_are_sent_in_command_line_order()
    {
        SimulateRequest? received = null;
        var daemon = CreateDaemon(request =>
        {
            received = request;
            return new SimulateResponse { Quorate = true, Members = { 1, 2 }, QuorumReason = "2 of 2 votes, need 2" };
        });

        var run = await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(daemon), "whatif", "power", "n1,", "cable", "n2/b,", "witness,standby", "2,", "move", "web", "n2,",
            "stop", "web");

        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        Assert.Equal(
            new SimulateRequest
            {
                Suppositions =
                {
                    new Supposition { Power = 1 },
                    new Supposition { Cable = new SupposedCable { Node = 2, Link = "B" } },
                    new Supposition { Witness = true },
                    new Supposition { Standby = new SetNodeStandbyRequest { Node = 2, Standby = true } },
                    new Supposition { Act = new ActOnResourceRequest { Name = "web", Action = ResourceAction.Move, Node = 2 } },
                    new Supposition { Act = new ActOnResourceRequest { Name = "web", Action = ResourceAction.Stop } },
                },
            },
            received);
    }

    [Fact]
    public async Task Simulated_operator_action_prints_the_commands_to_apply_and_undo_it()
    {
        var run = await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(CreateDaemon(static _ =>
                new SimulateResponse
                {
                    Quorate = true,
                    Members = { 1, 2 },
                    QuorumReason = "2 of 2 votes, need 2",
                    Changes = { new SupposedChange { Name = "web", From = 1, To = 2, Reason = "node n2 has the least to do" } },
                })),
            "whatif", "standby", "n1");

        Assert.Contains("1 service moves.", run.Output, StringComparison.Ordinal);
        Assert.Contains("To apply: mbr node standby n1", run.Output, StringComparison.Ordinal);
        Assert.Contains("To undo: mbr node online n1", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Configuration_file_is_sent_unchanged_and_a_missing_file_exits_74()
    {
        SupposedFile? received = null;
        var daemon = CreateDaemon(request =>
        {
            received = request.Suppositions[0].File;
            return new SimulateResponse
            {
                Quorate = true,
                Members = { 1, 2 },
                QuorumReason = "2 of 2 votes, need 2",
                Changes = { new SupposedChange { Name = "report", To = 2, Reason = "node n2 has the least to do" } },
            };
        });
        using var scratch = new ScratchDirectory();
        var file = Path.Combine(scratch.Folder, "new cluster.yaml");
        await File.WriteAllTextAsync(file, "cluster: web\n");
        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "whatif", "file", file);

        Assert.Equal((file, "cluster: web\n"), (received!.Name, received.Yaml.ToStringUtf8()));
        Assert.Contains("1 service starts.", run.Output, StringComparison.Ordinal);
        Assert.Contains("To apply: mbr config reload", run.Output, StringComparison.Ordinal);
        Assert.Equal(74, (await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "whatif", "file", $"{file}.not")).ExitCode);
    }

    [Theory]
    [InlineData(true, false, 0)]
    [InlineData(true, true, 1)]
    [InlineData(false, true, 2)]
    public async Task Exit_code_is_1_if_a_service_stays_down_and_2_if_quorum_is_lost(bool isQuorate, bool staysDown, int code)
    {
        var response = new SimulateResponse
        {
            Quorate = isQuorate,
            Members = { 2 },
            QuorumReason = "1 of 2 votes",
            Changes = { new SupposedChange { Name = "web", From = 1, To = staysDown ? 0U : 2, NeedsOperator = staysDown } },
        };

        Assert.Equal(
            code,
            (await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(CreateDaemon(_ => response)), "whatif", "power", "n1")).ExitCode);
    }

    [Theory]
    [InlineData("explode n1")]
    [InlineData("cable n1")]
    [InlineData("power")]
    public async Task Invalid_scenario_is_a_usage_error_that_lists_the_valid_forms(string arguments)
    {
        var run = await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(CreateDaemon(static _ => new SimulateResponse())), ["whatif", .. arguments.Split(' ')]);

        Assert.Equal(64, run.ExitCode);
        Assert.Contains("power NODE, cable NODE/LINK", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task SVG_diagram_contains_node_and_resource_names_as_escaped_text()
    {
        using var scratch = new ScratchDirectory();
        var file = scratch["then.svg"];

        await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(CreateDaemon(static _ =>
                new SimulateResponse { Quorate = true, Members = { 2 }, QuorumReason = "1 of 2 votes", Resources = CurrentResources })),
            "whatif", "power", "n1", "--svg", file);

        var svg = System.Xml.Linq.XDocument.Load(file);
        Assert.Equal(2, svg.Descendants().Count(static text => text.Value == "a<b"));
        Assert.Contains(svg.Descendants(), static text => text.Value == "n1 (missing)");
    }
}
