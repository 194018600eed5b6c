using System.Text.Json;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests.Containers;

/// <summary>Tests <c>type: container</c> with a runtime whose daemon owns the container's processes, and which may hang or die.</summary>
[Trait("Depth", "daemons")]
public class DockerContainerTests
{
    /// <summary>A server with a child that nothing but the cgroup ties to it. It leaves the file $GOODBYE after a graceful stop.</summary>
    private const string Server =
        "trap 'echo >$GOODBYE; exit 0' TERM; (env -i setsid sleep 1000 &); echo \"serving $GREETING\"; sleep 1000 & wait";

    private const string OwnLabel = "--label=membership.resource=web";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [CgroupFact]
    public async Task Container_gets_its_settings_logs_its_output_and_is_removed_after_a_graceful_stop()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();

        await StartServerAsync(
            docker, daemon, ""","volumes":["/tmp:/data:ro"],"ports":["80:8080"],"network":"back","arguments":["--memory=1g"]""");
        await daemon.StopResourceAsync("web", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(docker.Processes);
        Assert.True(File.Exists(docker["goodbye"]));
        Assert.Contains(
            "create --pull=never --stop-timeout=10 --volume=/tmp:/data:ro --publish=80:8080 --network=back --memory=1g "
            + $"--label=membership.resource=web --env-file=/dev/stdin --name=web --restart=no wiki /bin/sh -c {Server}",
            docker.Calls);
        Assert.DoesNotContain(" web", ListContainers(docker), StringComparison.Ordinal);
    }

    [CgroupFact]
    public async Task Container_gets_its_variables_without_a_value_on_the_command_line_and_a_foreign_one_is_kept()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        await File.WriteAllTextAsync(docker["secret"], "Kq7 from-file\n");
        File.SetUnixFileMode(docker["secret"], UnixFileMode.UserRead);
        var foreign = docker.Run("create", "--name=web", "--restart=always", DockerStandIn.Image, "/bin/false").Trim();
        var settings = Settings("echo $A $PATH $C $D; /bin/sleep 1000", $$"""
            ,"environment":{"A":"${secret_file:{{docker["secret"]}}}","PATH":"Kq7path","C":"Kq7\nlines"},"arguments":["--env=D=Kq7=d"]
            """);
        await File.WriteAllTextAsync(docker["no-update"], "");

        await daemon.StartResourceAsync("web", 1, settings, type: "container");
        Assert.Contains("its restart policy would start it", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        File.Delete(docker["no-update"]);
        await daemon.StartResourceAsync("web", 2, settings, type: "container");

        await docker.WaitForLogAsync("web", "Kq7 from-file Kq7path Kq7 lines Kq7=d");
        Assert.DoesNotContain("Kq7", string.Concat(docker.Calls), StringComparison.Ordinal);
        Assert.Contains($"{foreign} web-replaced-{foreign[..12]}", ListContainers(docker), StringComparison.Ordinal);
    }

    [CgroupFact]
    public Task Container_of_an_earlier_keeper_is_removed_and_passes_its_anonymous_volume_on() => AdoptAndRestartAsync(OwnLabel, false);

    [CgroupFact]
    public Task Adopted_container_of_an_operator_is_kept_and_passes_its_volume_on() => AdoptAndRestartAsync("--label=other=1", true);

    [CgroupFact]
    public async Task Restarted_keeper_kills_the_container_at_lease_expiry_although_the_docker_daemon_hangs()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var first = await docker.Keeper.ConnectDaemonAsync();
        await StartServerAsync(docker, first, ""","check_timeout_ms":3600000""");
        docker.FreezeDaemon();
        await docker.Keeper.KillKeeperAsync();
        await docker.Keeper.StartKeeperAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        Assert.Equal(RunState.Running, Assert.Single((await daemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources).State);
        Assert.NotEmpty(docker.Processes);

        docker.Keeper.Lease.WriteDeadline(0);

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Empty(docker.Processes);
        Assert.False(File.Exists(docker["goodbye"]));
    }

    [CgroupFact]
    public async Task Container_that_outlives_the_docker_daemon_is_still_stopped_gracefully_and_completely()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        await StartServerAsync(docker, daemon);
        await docker.KillDaemonAsync();
        var scan = await daemon.ScanAsync(1, new KeeperCommand.AddScanTarget("other", "container", Settings("true")));

        await daemon.StopResourceAsync("web", 1, stopTimeoutMs: 1000);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(docker.Processes);
        Assert.True(File.Exists(docker["goodbye"]));
        Assert.Empty(scan.Names.Concat(scan.Inactive ?? []));   // Without the daemon, the running container could have any name.
    }

    [CgroupFact]
    public async Task Start_that_hangs_in_the_docker_daemon_is_not_stopped_until_the_daemon_has_removed_the_container()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        await File.WriteAllTextAsync(docker["hang-start"], "");
        await daemon.StartResourceAsync("web", 1, Settings("sleep 1000", ""","check_timeout_ms":1000"""), type: "container");
        await Eventually.HoldsAsync(
            "the start reach the daemon", WaitTimeout, () => docker.Calls.Any(call => call.StartsWith("start", StringComparison.Ordinal)));

        docker.Keeper.Lease.WriteDeadline(0);

        var stuck = await daemon.WaitForEventAsync<KeeperEvent.Troubled>(each => each.Trouble == Trouble.Stuck);
        Assert.Contains("cannot confirm that container web has stopped", stuck.Reason, StringComparison.Ordinal);
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
        File.Delete(docker["hang-start"]);
        await daemon.WaitForStoppedAsync(1);
        Assert.Empty(docker.Processes);
        Assert.DoesNotContain(" web", ListContainers(docker), StringComparison.Ordinal);
    }

    [CgroupFact]
    [Trait("Depth", "system")]
    public async Task Exit_is_a_failure_that_names_the_code_and_the_last_output()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        var script = $"until [ -e {docker["exit"]} ]; do sleep 0.05; done; echo out of memory; exit 3";
        await daemon.StartResourceAsync("web", 1, Settings(script, ""","check_interval_ms":3600000"""), type: "container");
        await daemon.WaitForRunningAsync(1);

        await File.WriteAllTextAsync(docker["exit"], "");
        await daemon.StartResourceAsync("short", 2, Settings("echo no such option; exit 2"), type: "container");

        Assert.Equal("container web exited with code 3; last output: out of memory", (await daemon.WaitForStoppedAsync(1)).Reason);
        Assert.Equal("container short exited with code 2; last output: no such option", (await daemon.WaitForStoppedAsync(2)).Reason);
        Assert.Contains("⟦out of memory⟧", daemon.MarkedEvents, StringComparison.Ordinal);
        Assert.Equal(["out of memory"], (await daemon.ReadOutputAsync("web", failed: true)).Lines);
    }

    [CgroupFact]
    [Trait("Depth", "system")]
    public async Task Container_that_ignores_the_stop_signal_is_killed_after_the_timeout_although_the_docker_daemon_hangs()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync(
            "web", 1, Settings("trap '' TERM; echo ready; sleep 1000", ""","check_timeout_ms":3600000"""), 200, "container");
        await daemon.WaitForRunningAsync(1);
        await docker.WaitForLogAsync("web", "ready");
        docker.FreezeDaemon();

        await daemon.StopResourceAsync("web", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(docker.Processes);
    }

    [CgroupFact]
    [Trait("Depth", "system")]
    public async Task Scan_finds_a_running_container_and_a_start_takes_it_over_but_replaces_a_stopped_one()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        docker.Run("run", "--detach", "--name=db", "--restart=always", DockerStandIn.Image, "/bin/sleep", "1000");
        var leftover = docker.Run("create", OwnLabel, "--name=web", DockerStandIn.Image, "/bin/false").Trim();
        string[] names = ["db@n1", "web", "absent"];

        var scan = await daemon.ScanAsync(1, [.. names.Select(name => new KeeperCommand.AddScanTarget(name, "container", Settings("")))]);
        var byHand = Assert.Single(docker.Processes);
        await StartServerAsync(docker, daemon);
        await daemon.StartResourceAsync("db", 2, Settings("exit 1"), type: "container");
        await daemon.WaitForRunningAsync(2);

        Assert.Equal(["db@n1"], scan.Names);
        Assert.Equal(["web", "absent"], scan.Inactive);
        Assert.Contains(byHand, docker.Processes);
        Assert.DoesNotContain(leftover, ListContainers(docker), StringComparison.Ordinal);
        docker.Keeper.Lease.WriteDeadline(0);
        await Task.WhenAll(daemon.WaitForStoppedAsync(1), daemon.WaitForStoppedAsync(2));
        Assert.Empty(docker.Processes);
    }

    [CgroupFact]
    [Trait("Depth", "system")]
    public async Task Container_that_was_taken_over_is_not_reported_as_stopped_while_the_docker_daemon_could_restart_it()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        docker.Run("run", "--detach", "--name=web", "--restart=always", DockerStandIn.Image, "/bin/sleep", "1000");
        await daemon.StartResourceAsync("web", 1, Settings("exit 1", ""","check_timeout_ms":1000"""), type: "container");
        await daemon.WaitForRunningAsync(1);
        docker.FreezeDaemon();

        docker.Keeper.Lease.WriteDeadline(0);

        await daemon.WaitForEventAsync<KeeperEvent.Troubled>(each => each.Trouble == Trouble.Stuck);
        Assert.Empty(docker.Processes);
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
    }

    [CgroupFact]
    [Trait("Depth", "system")]
    public async Task Container_that_is_replaced_in_maintenance_is_followed_and_killed_at_lease_expiry()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        await StartServerAsync(docker, daemon, ""","check_interval_ms":200""");
        Assert.True(await daemon.Connection.SendAsync(new KeeperCommand.SetHold("web", 1, true), CancellationToken.None));
        await docker.Keeper.WaitForLogAsync("is on hold");

        docker.Run("rm", "--force", "web");
        await daemon.WaitForEventAsync<KeeperEvent.Troubled>(each => each.Trouble == Trouble.StoppedOnHold);
        docker.Run("run", "--detach", "--name=web", DockerStandIn.Image, "/bin/sh", "-c", "while :; do echo by hand; sleep 0.1; done");
        await Eventually.HoldsAsync("the recovery be reported", WaitTimeout, () => daemon.Events[^1] is KeeperEvent.Running);
        await docker.WaitForLogAsync("web", "by hand");
        docker.Keeper.Lease.WriteDeadline(0);

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Empty(docker.Processes);
    }

    [CgroupFact]
    [Trait("Depth", "system")]
    public async Task Missing_program_image_and_volume_are_reported_and_the_arrival_of_the_image_is_noticed()
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        const string NewImage = """{"runtime":"docker","image":"new"}""";
        KeeperCommand[] commands =
        [
            new KeeperCommand.AddReadinessTarget("present", "container", Settings("")),
            new KeeperCommand.AddReadinessTarget("new", "container", NewImage),
            new KeeperCommand.AddReadinessTarget(
                "pulled", "container", """{"runtime":"docker","image":"new","arguments":["--pull=missing"]}"""),
            new KeeperCommand.AddReadinessTarget("podman", "container", """{"runtime":"podman","image":"wiki"}"""),
            new KeeperCommand.WatchReadiness(),
        ];
        NotReadyResource[] missing = [new("new", NotReadyCause.ImageMissing), new("podman", NotReadyCause.ProgramMissing)];

        foreach (var command in commands) Assert.True(await daemon.Connection.SendAsync(command, CancellationToken.None));
        await daemon.StartResourceAsync("new", 1, NewImage, type: "container");
        await daemon.StartResourceAsync("web", 2, Settings("", ""","volumes":["/no/disk:/data"]"""), type: "container");

        await daemon.WaitForEventAsync<KeeperEvent.Readiness>(report => report.NotReady.SequenceEqual(missing));
        Assert.StartsWith("the image new is missing on this node", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.StartsWith("the volume /no/disk does not exist", (await daemon.WaitForStoppedAsync(2)).Reason, StringComparison.Ordinal);
        await File.WriteAllTextAsync(docker["images/new"], "");
        await daemon.WaitForEventAsync<KeeperEvent.PrerequisitesRestored>(restored => restored.Name == "new");
        await Eventually.HoldsAsync(
            "the image be reported as present", WaitTimeout,
            () => daemon.Events.OfType<KeeperEvent.Readiness>().Last().NotReady.SequenceEqual(missing[1..]));
    }

    private static async Task AdoptAndRestartAsync(string label, bool isKept)
    {
        await using var docker = await DockerStandIn.StartAsync();
        await using var daemon = await docker.Keeper.ConnectDaemonAsync();
        await File.WriteAllTextAsync(docker[$"images/{DockerStandIn.Image}"], "/data\n");
        docker.Run("run", "--detach", label, "--name=web", DockerStandIn.Image, "/bin/sleep", "1000");
        var (adopted, mounts) = (Assert.Single(ListIds()), ReadMounts());
        await daemon.StartResourceAsync("web", 1, Settings("sleep 1000"), type: "container");
        await daemon.WaitForRunningAsync(1);

        await daemon.StopResourceAsync("web", 1);
        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(docker.Processes);
        await daemon.StartResourceAsync("web", 2, Settings("sleep 1000"), type: "container");
        await daemon.WaitForRunningAsync(2);

        Assert.Equal(mounts, ReadMounts());
        Assert.Equal(isKept, ListIds().Contains(adopted));

        string[] ListIds() =>
            [.. ListContainers(docker).Split('\n').Select(static line => line.Split(' ')[0]).Where(static id => id.Length == 64)];
        string ReadMounts() =>
            JsonElement.Parse(docker.Run("container", "inspect", "--format", "json .", "web")["json ".Length..])[3].ToString();
    }

    private static async Task StartServerAsync(DockerStandIn docker, FakeDaemonConnection daemon, string extraSettings = "")
    {
        var environment = $$""","environment":{"GREETING":"$(id) x","GOODBYE":"{{docker["goodbye"]}}"}""";
        await daemon.StartResourceAsync("web", 1, Settings(Server, environment + extraSettings), type: "container");
        await daemon.WaitForRunningAsync(1);
        await docker.WaitForLogAsync("web", "serving $(id) x");
    }

    private static string ListContainers(DockerStandIn docker) => docker.Run("ps", "--all", "--no-trunc", "--format", "{{.ID}} {{.Names}}");

    private static string Settings(string script, string extraSettings = "") =>
        $$"""{"runtime":"docker","image":"wiki","command":["/bin/sh","-c",{{JsonSerializer.Serialize(script)}}]{{extraSettings}}}""";
}
