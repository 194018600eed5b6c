using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>The prompts, drafts and errors of the commands that change a managed configuration, against a scripted daemon.</summary>
public sealed class ApplyWorkflowTests : IDisposable
{
    private const string AppendingEditor = "echo 'a: 1' >>";
    private const string Installed = "nodes:\n  - { name: n1, id: 1, links: [\"10.0.0.1:5405\"], fence: { agent: fence_apc, plug: 1 } }\n";

    private readonly ScratchDirectory _scratch = new();
    private readonly ScriptedConfigurationService _service;

    public ApplyWorkflowTests()
    {
        File.WriteAllText(_scratch["cluster.yaml"], Installed);
        File.WriteAllText(_scratch["managed"], "");
        _service = new ScriptedConfigurationService(_scratch["cluster.yaml"]);
    }

    private string[] Drafts => Directory.GetFiles(_scratch.Folder, "membership-v7-*");

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task Confirmed_edit_is_applied_on_its_base_and_leaves_no_draft()
    {
        var run = await RunAsync("config edit", "y\n");

        Assert.Equal((0, "Apply this as version 8 on all nodes? [y/N] "), (run.ExitCode, run.Error));
        Assert.Equal(
            "   3 + a: 1\nrestart needed: api.tcp takes effect when the daemon restarts\nwarning: Careful.\n"
            + "committed version 8\n  n1: installed version 8\nversion 8 is active\n",
            run.Output);
        Assert.Equal((7UL, Installed + "a: 1\n"), (_service.Committed?.BaseVersion, _service.Committed?.Content.File.ToStringUtf8()));
        Assert.Empty(Drafts);
    }

    [Theory]
    [InlineData("config edit", null, 64)]
    [InlineData("config edit --dry-run", null, 0)]
    [InlineData("config edit", "CONFIGURATION_INVALID", 78)]
    [InlineData("config edit --yes", "CONFIGURATION_REFUSED", 65)]
    [InlineData("config edit --yes --json", "CONFIGURATION_CONFLICT", 75)]
    [InlineData("config edit --yes", "OUTCOME_UNKNOWN", 1)]
    public async Task Edit_that_is_not_applied_is_kept_in_a_private_file(string command, string? error, int exitCode)
    {
        _service.NextError = error;

        var run = await RunAsync(command, "\n");

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Null(_service.Committed);
        Assert.Contains(Assert.Single(Drafts), run.Error, StringComparison.Ordinal);
        Assert.Equal(Installed + "a: 1\n", await File.ReadAllTextAsync(Drafts[0]));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Drafts[0]));
    }

    [Theory]
    [InlineData("resource add web process command=[/bin/true]", "resource add web")]
    [InlineData("fence remove n1", "fence remove")]
    public async Task Change_names_its_command_without_the_settings(string command, string recorded)
    {
        await RunAsync($"{command} --yes --wait 0", "");

        Assert.Equal(recorded, _service.Committed?.Command);
    }

    [Fact]
    public async Task New_fence_device_is_to_be_tested_from_another_node()
    {
        var run = await RunAsync("fence add n1 fence_none plug=2 --yes --wait 0", "");

        Assert.EndsWith("next: on a node other than n1, test the device: mbr fence test n1\n", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Invalid_edit_is_reopened_on_request()
    {
        _service.NextError = "CONFIGURATION_INVALID";

        await RunAsync("config edit", "y\ny\n");

        Assert.Equal(Installed + "a: 1\na: 1\n", _service.Committed?.Content.File.ToStringUtf8());
    }

    [Theory]
    [InlineData("true", 0)]
    [InlineData("false", 1)]
    public async Task Editor_that_changes_nothing_applies_nothing(string editor, int exitCode)
    {
        Assert.Equal(exitCode, (await RunAsync("config edit --yes", editor: editor)).ExitCode);
        Assert.Null(_service.Committed);
        Assert.Empty(Drafts);
    }

    [Fact]
    public async Task Failed_installation_is_reported_as_committed()
    {
        _service.InstallationError = "read-only file system";

        var run = await MbrRun.RunUntilTimeoutAsync(
            CreateSetup(), TimeSpan.FromMilliseconds(100), "resource add a consumer --yes --json --wait 100ms".Split(' '));

        Assert.Equal((6, true), (run.ExitCode, run.Json.GetProperty("committed").GetBoolean()));
        Assert.Contains("n1: cannot install version 8: read-only file system", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Added_node_does_not_inherit_the_fence_device_of_another()
    {
        await RunAsync($"node add n2 10.0.0.2 --yes --config {_scratch["cluster.yaml"]}");

        Assert.Equal(Installed + "  - { name: n2, id: 2, links: [\"10.0.0.2:5405\"] }\n", _service.Committed?.Content.File.ToStringUtf8());
        Assert.Equal(Installed, await File.ReadAllTextAsync(_scratch["cluster.yaml"]));
    }

    private Task<MbrRun> RunAsync(string command, string typed = "", string editor = AppendingEditor) =>
        MbrRun.RunWithSetupAsync(CreateSetup(typed, editor), command.Split(' '));

    private MbrSetup CreateSetup(string typed = "", string editor = AppendingEditor)
    {
        var daemon = new FakeDaemon { ManagedConfiguration = _service, Resources = new(), OnSimulate = static _ => new() };
        return new MbrSetup(FakeConnector.ForDaemon(daemon))
        {
            TerminalInput = typed,
            Environment = { ["EDITOR"] = editor, ["TMPDIR"] = _scratch.Folder },
        };
    }

    private sealed class ScriptedConfigurationService(string file) : ConfigurationService.ConfigurationServiceBase
    {
        public ApplyConfigurationRequest? Committed { get; private set; }

        public string? NextError { get; set; }

        public string InstallationError { get; set; } = "";

        public override Task<ManagedConfiguration> GetManagedConfiguration(
            GetManagedConfigurationRequest request, ServerCallContext context)
        {
            var desired = Committed is null ? 7UL : 8;
            var installed = InstallationError.Length > 0 ? 7 : desired;
            return Task.FromResult(new ManagedConfiguration
            {
                Managed = true,
                File = file,
                Desired = new() { Version = desired },
                InstalledVersion = installed,
                Active = installed == desired,
                Nodes = { new NodeInstallation { Name = "n1", Present = true, InstalledVersion = installed, Error = InstallationError } },
            });
        }

        public override Task<ApplyConfigurationResponse> ApplyConfiguration(ApplyConfigurationRequest request, ServerCallContext context)
        {
            (var error, NextError) = (NextError, null);
            if (error is not null) throw RichError.Of(StatusCode.FailedPrecondition, error, "scripted").ToException();
            if (!request.DryRun) Committed = request;
            return Task.FromResult(new ApplyConfigurationResponse
            {
                Version = 8,
                PreviousFile = ByteString.CopyFromUtf8(Installed),
                RestartSettings = { "api.tcp" },
                Warnings = { "Careful." },
            });
        }
    }
}
