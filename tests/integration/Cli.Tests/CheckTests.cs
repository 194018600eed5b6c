using System.Diagnostics;
using Membership.Cli.Checks;
using Membership.Cli.Problems;
using Membership.Cli.Run;
using Membership.Client;
using Membership.Namespaces;
using Membership.V1;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr check</c> and <c>mbr doctor</c>: the reported state, the exit code and each output format.</summary>
public sealed class CheckTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    private static FakeDaemon CreateDaemon(GetStatusResponse status, ulong votes = 3, bool quorate = true, bool present = true)
    {
        var daemon = new FakeDaemon { Status = status };
        daemon.QuorumStates.Add(new Quorum
        {
            Quorate = quorate,
            Votes = votes,
            VotesNeeded = 2,
            VotesExpected = 3,
            Reason = $"{votes} of 3 votes, need 2{(present ? "" : "; node n2 is missing")}",
            Members =
            {
                new QuorumMember { Node = 1, Name = "n1", Votes = 1, Present = true },
                new QuorumMember { Node = 2, Name = "n2", Votes = 1, Present = present },
            },
        });
        return daemon;
    }

    private static Task<MbrRun> Run(FakeDaemon daemon, string line) =>
        MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), line.Split(' '));

    [Theory]
    [InlineData(
        3, true, true, "", 0, "QUORUM OK - quorate, 3 of 3 votes, need 2 | quorate=1 votes=3 needed=2 expected=3 spare=1 missing=0")]
    [InlineData(2, true, true, "", 7, "QUORUM WARNING - quorate, 2 of 3 votes")]
    [InlineData(3, true, false, "", 7, "; node n2 is missing | quorate=1")]
    [InlineData(1, false, true, "", 2, "QUORUM CRITICAL - not quorate, 1 of 3 votes")]
    [InlineData(2, true, true, " --warn 0", 0, "QUORUM OK")]
    [InlineData(2, true, true, " --crit 1", 2, "QUORUM CRITICAL - quorate")]
    public async Task Quorum_check_state_depends_on_spare_votes_and_missing_nodes(
        int votes, bool quorate, bool present, string extraArguments, int exitCode, string expected)
    {
        var run = await Run(CreateDaemon(SampleClusterStatuses.Healthy(), (ulong)votes, quorate, present), "check quorum" + extraArguments);

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(expected, run.Output, StringComparison.Ordinal);
        Assert.Single(run.Output.TrimEnd().Split('\n'));
    }

    [Theory]
    [InlineData(2000, 0, true, 0, "EXCLUSIVE OK - exclusive: no node outside this view can act for another ")]
    [InlineData(
        2000, 300, true, 2,
        "EXCLUSIVE CRITICAL - not exclusive for another 0.3s: members of an earlier view may still hold a lease: 2 of 3 votes, need 2; "
        + "node n2 is missing | exclusive=0 quorate=1 for_ms=")]
    [InlineData(0, 0, true, 2, "EXCLUSIVE CRITICAL - not exclusive: this daemon's lease has expired")]
    [InlineData(
        0, 0, false, 2,
        "EXCLUSIVE CRITICAL - not exclusive: there is no quorum: 2 of 3 votes, need 2; "
        + "node n2 is missing | exclusive=0 quorate=0 for_ms=0 in_ms=0")]
    public async Task Exclusive_check_is_ok_only_while_no_other_node_can_act_and_otherwise_critical(
        long forMs, long inMs, bool quorate, int exitCode, string expected)
    {
        var daemon = CreateDaemon(SampleClusterStatuses.Healthy(), votes: 2, quorate, present: false);
        (daemon.QuorumStates[0].QuorateUntilNs, daemon.QuorumStates[0].ExclusiveFromNs) = quorate ? (9, 8) : (0, 0);
        (daemon.QuorumStates[0].QuorateForMs, daemon.QuorumStates[0].ExclusiveInMs) = (forMs, inMs);

        var run = await Run(daemon, "check quorum --exclusive");
        var json = await Run(daemon, "check quorum --exclusive --json");
        var prometheus = await Run(daemon, "check quorum --exclusive --format prometheus");

        Assert.Equal((exitCode, exitCode, exitCode), (run.ExitCode, json.ExitCode, prometheus.ExitCode));
        Assert.StartsWith(expected, run.Output, StringComparison.Ordinal);
        Assert.Equal(exitCode == 0 ? 1 : 0, json.Json.GetProperty("values").GetProperty("exclusive").GetInt32());
        Assert.Contains($"membership_exclusive {(exitCode == 0 ? 1 : 0)}\n", prometheus.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Exclusive_option_cannot_be_combined_with_a_threshold()
    {
        Assert.Equal(64, (await Run(CreateDaemon(SampleClusterStatuses.Healthy()), "check quorum --exclusive --warn 1")).ExitCode);
    }

    [Fact]
    public void Request_latency_is_subtracted_from_the_remaining_exclusive_time()
    {
        var quorum = new Quorum { Quorate = true, QuorateUntilNs = 9, ExclusiveFromNs = 8, QuorateForMs = 500 };

        Assert.Equal(CheckState.Ok, CheckAfter(499).State);
        Assert.Equal(CheckState.Critical, CheckAfter(500).State);

        CheckResult CheckAfter(long milliseconds)
        {
            var clock = new FakeTimeProvider();
            var requestedAt = clock.GetTimestamp();
            clock.Advance(TimeSpan.FromMilliseconds(milliseconds));
            return ClusterChecks.CheckQuorumAndLeaseExpiry(ExclusiveTime.FromQuorum(quorum, clock, requestedAt, isLocal: true));
        }
    }

    [Fact]
    public async Task Link_check_state_depends_on_down_links_and_unreachable_peers()
    {
        var down = SampleClusterStatuses.Healthy();
        down.Nodes[0].Links[1].State = LinkState.OneWay;

        var healthy = await Run(CreateDaemon(SampleClusterStatuses.Healthy()), "check links");
        var warning = await Run(CreateDaemon(down), "check links");
        var tolerated = await Run(CreateDaemon(down), "check links --warn 2");
        var counted = await Run(CreateDaemon(down), "check links --crit 1");
        var lost = await Run(CreateDaemon(SampleClusterStatuses.Degraded()), "check links");

        Assert.Equal((0, 7, 0, 2, 2), (healthy.ExitCode, warning.ExitCode, tolerated.ExitCode, counted.ExitCode, lost.ExitCode));
        Assert.Equal("LINKS OK - 8 of 8 links up | up=8 down=0 peers_without_link=0 loss_max=0\n", healthy.Output);
        Assert.Equal("LINKS WARNING - 7 of 8 links up; not up: n1/B | up=7 down=1 peers_without_link=0 loss_max=0\n", warning.Output);
        Assert.Equal(
            "LINKS CRITICAL - 5 of 8 links up; not up: n3/A n3/B n4/B; no working link to: "
            + "n3 | up=5 down=3 peers_without_link=1 loss_max=1\n",
            lost.Output);
    }

    [Theory]
    [InlineData(
        "", 0,
        "RESOURCES OK - 1 of 2 resources running | resources=2 running=1 down=0 moving=0 failed=0 section_differs=0 keeper_missing=0")]
    [InlineData("blocked", 2, "RESOURCES CRITICAL - 1 of 2 resources running; db is blocked: so it is | ")]
    [InlineData("blocked --crit 2", 0, "RESOURCES OK")]
    [InlineData("stuck", 2, "; db is stopping: so it is | ")]
    [InlineData("moving", 7, "RESOURCES WARNING - 1 of 2 resources running; in transition: db | ")]
    [InlineData("long", 2, "RESOURCES CRITICAL - 1 of 2 resources running; db is starting: so it is | ")]
    [InlineData("probing", 7, "RESOURCES WARNING - 1 of 2 resources running; in transition: db | ")]
    [InlineData("held", 7, "RESOURCES WARNING - 1 of 2 resources running; held and not working: db | ")]
    [InlineData("unprobed", 7, "; cannot fail over: web | ")]
    [InlineData("no-standby", 7, "; no ready standby: web | ")]
    [InlineData("some-standby", 0, "RESOURCES OK")]
    [InlineData("failures", 7, "; failed earlier: web | ")]
    [InlineData("crashing", 7, "; failed earlier: web | ")]
    [InlineData("probes", 7, "RESOURCES WARNING - 1 of 2 resources running; probes fail: web | ")]
    [InlineData("checks", 7, "RESOURCES WARNING - 1 of 2 resources running; checks fail: web | ")]
    [InlineData("failures --warn 2", 0, "RESOURCES OK")]
    [InlineData("section", 7, "; different resources section: n1 | ")]
    [InlineData("keeper", 7, "; no keeper: n2 | ")]
    [InlineData("quorum", 2, "RESOURCES CRITICAL - 1 of 2 resources running (last known state; this partition has no quorum) | ")]
    public async Task Resource_check_state_depends_on_down_resources_and_failover_readiness(string scenario, int exitCode, string expected)
    {
        var web = new ResourceStatus { Name = "web", State = ResourceState.Running, Owner = 1, Wanted = 1 };
        var db = new ResourceStatus { Name = "db", State = ResourceState.Stopped, Reason = "so it is" };
        var table = new ResourceTable
        {
            Resources = { web, db },
            Nodes = { new ResourceNode { Node = 1, Name = "n1" }, new ResourceNode { Node = 2, Name = "n2" } },
            Quorate = true,
        };
        var (words, status) = (scenario.Split(' ', 2), SampleClusterStatuses.Healthy());
        switch (words[0])
        {
            case "blocked": db.State = ResourceState.Blocked; break;
            case "stuck": (db.State, db.NeedsOperator) = (ResourceState.Stopping, true); break;
            case "moving": (db.State, db.Wanted) = (ResourceState.Starting, 2); break;
            case "long":
                (db.State, db.Wanted) = (ResourceState.Starting, 2);
                status.Problems.Add(new Problem { Id = "resource-moving:db", About = "db", Level = ProblemLevel.Critical });
                break;
            case "probing": (db.State, db.Wanted, db.Code) = (ResourceState.Blocked, 2, "not-probed"); break;
            case "held":
                db.Held = true;
                status.Problems.Add(new Problem { Id = "resource-held-faulty:db", About = "db", Level = ProblemLevel.Warning });
                break;
            case "unprobed":
                status.Problems.Add(new Problem { Id = "resource-no-failover:web", About = "web", Level = ProblemLevel.Warning });
                break;
            case "no-standby" or "some-standby":
                var level = words[0] == "no-standby" ? ProblemLevel.Warning : ProblemLevel.Note;
                status.Problems.Add(new Problem { Id = "resource-not-ready:web", About = "web", Level = level });
                break;
            case "crashing" or "probes":
                var kind = words[0] == "probes" ? "resource-weighted-probes" : "resource-failures";
                status.Problems.Add(new Problem { Id = $"{kind}:web", About = "web", Level = ProblemLevel.Warning });
                break;
            case "checks":
                status.Problems.Add(new Problem { Id = "resource-checks-fail:web", About = "web", Level = ProblemLevel.Warning });
                break;
            case "failures": web.Failures.Add(new ResourceFailures { Node = 2, Count = 3 }); break;
            case "section": table.Nodes[0].SectionDiffers = true; break;
            case "keeper": table.Nodes[1].KeeperMissing = true; break;
            case "quorum": table.Quorate = false; break;
            default: break;
        }

        var run = await Run(
            new FakeDaemon { Status = status, Resources = table }, string.Join(' ', words.Skip(1).Prepend("check resources")));

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(expected, run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Resource_check_is_ok_without_resources()
    {
        var run = await Run(
            new FakeDaemon { Status = SampleClusterStatuses.Healthy(), Resources = new ResourceTable() }, "check resources");

        Assert.Equal(
            (0, true), (run.ExitCode, run.Output.StartsWith("RESOURCES OK - no resources are configured | ", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Nagios_format_uses_nagios_exit_codes()
    {
        var (ok, warning, critical) = (await Run(CreateDaemon(SampleClusterStatuses.Healthy()), "check quorum --format nagios"),
            await Run(CreateDaemon(SampleClusterStatuses.Healthy()), "check quorum --format nagios --warn 9"),
            await Run(CreateDaemon(SampleClusterStatuses.Healthy()), "check quorum --format nagios --crit 9"));
        var unknown = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), ["check", "quorum", "--format", "nagios"]);

        Assert.Equal((0, 1, 2, 3), (ok.ExitCode, warning.ExitCode, critical.ExitCode, unknown.ExitCode));
        Assert.StartsWith("QUORUM UNKNOWN - ", unknown.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Json_output_has_state_exit_code_and_values()
    {
        var run = await Run(CreateDaemon(SampleClusterStatuses.Degraded()), "check links --json");
        var format = await Run(CreateDaemon(SampleClusterStatuses.Degraded()), "check links --format json");

        Assert.Equal(2, run.ExitCode);
        Assert.Equal("critical", run.Json.GetProperty("state").GetString());
        Assert.Equal(2, run.Json.GetProperty("exit").GetInt32());
        Assert.Equal(3, run.Json.GetProperty("values").GetProperty("down").GetInt32());
        Assert.Equal(run.Output, format.Output);
    }

    [Fact]
    public async Task Prometheus_text_has_one_help_and_type_for_each_family_and_escaped_labels()
    {
        var daemon = CreateDaemon(SampleClusterStatuses.Healthy());
        daemon.Status!.Nodes[0].Name = "a\"\\\n\e";

        var quorum = await Run(daemon, "check quorum --format prometheus");
        var links = await Run(daemon, "check links --format prometheus");

        Assert.StartsWith("""
            # HELP membership_check_state State of a check: 0 ok, 1 warning, 2 critical.
            # TYPE membership_check_state gauge
            membership_check_state{check="quorum"} 0
            # HELP membership_quorate 1 if this partition has quorum.
            # TYPE membership_quorate gauge
            membership_quorate 1
            # HELP membership_quorum_votes Votes by kind.
            # TYPE membership_quorum_votes gauge
            membership_quorum_votes{kind="present"} 3
            membership_quorum_votes{kind="needed"} 2
            """, quorum.Output, StringComparison.Ordinal);
        var types = links.Output.Split('\n').Where(static line => line.StartsWith("# TYPE", StringComparison.Ordinal)).ToList();
        Assert.Equal(types.Distinct(), types);
        Assert.All(links.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(static line => line[0] != '#'),
            static line => Assert.Matches("""^membership_[a-z_]+(\{([a-z]+="([^"\\]|\\[n"\\])*",?)+\})? [0-9.]+$""", line));
    }

    [Theory]
    [InlineData("check quorum")]
    [InlineData("check links")]
    [InlineData("check resources")]
    public async Task Unreachable_daemon_prints_state_unknown_on_standard_output(string line)
    {
        var run = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), line.Split(' '));
        var json = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), [.. line.Split(' '), "--json"]);

        Assert.Equal((3, 3), (run.ExitCode, json.ExitCode));
        Assert.Matches("^(QUORUM|LINKS|RESOURCES) UNKNOWN - MB1201 cannot reach the daemon", run.Output);
        Assert.Empty(json.Output);
    }

    [Theory]
    [InlineData("check quorum --warn -1")]
    [InlineData("check links --crit many")]
    [InlineData("check links --format xml")]
    public async Task Invalid_threshold_or_format_exits_64(string line)
    {
        Assert.Equal(64, (await Run(CreateDaemon(SampleClusterStatuses.Healthy()), line)).ExitCode);
    }

    [Fact]
    public async Task Malicious_node_name_cannot_inject_performance_data_or_lines()
    {
        var daemon = CreateDaemon(SampleClusterStatuses.Degraded());
        daemon.Status!.Nodes[2].Name = "x | up=9\ny\e[2J";

        var run = await Run(daemon, "check links");

        Assert.Single(run.Output.TrimEnd().Split('\n'));
        Assert.Single(run.Output, '|');
        Assert.DoesNotContain('\e', run.Output);
    }

    private async Task<MbrRun> RunDoctor(Run.IDaemonConnector daemons, string configuration, params string[] extraArguments)
    {
        await File.WriteAllTextAsync(_scratch["membership.yaml"], configuration);
        Directory.CreateDirectory(_scratch["state"], UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return await MbrRun.RunWithSetupAsync(
            new MbrSetup(daemons) { Time = TimeProvider.System },
            ["doctor", "--config", _scratch["membership.yaml"], "--state-dir", _scratch["state"], .. extraArguments]);
    }

    private static string CreateConfiguration(string address) => $$"""
        cluster: web
        key_file: web.key
        nodes:
          - { name: n1, id: 1, links: ["{{address}}"] }
          - { name: n2, id: 2, links: ["{{(address.StartsWith("127.", StringComparison.Ordinal) ? "127.0.0" : "192.0.2")}}.2:5405"] }
          - { name: n3, id: 3, links: ["{{(address.StartsWith("127.", StringComparison.Ordinal) ? "127.0.0" : "192.0.2")}}.3:5405"] }

        """;

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Doctor_works_without_a_daemon_and_suggests_starting_it()
    {
        await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "key", "generate", "--out", _scratch["web.key"]);
        var link = $"127.0.0.1:{FreePorts.AllocatePair()}";

        var run = await RunDoctor(new FakeConnector(), CreateConfiguration(link), "--node", "n1", "--json");

        var findings = run.Json.GetProperty("findings")
            .EnumerateArray()
            .ToDictionary(static each => each.GetProperty("check").GetString()!, static each => each);
        Assert.Equal(2, run.ExitCode); // The daemon is not running.
        Assert.Equal("ok", findings["configuration"].GetProperty("state").GetString());
        Assert.Equal("ok", findings["key"].GetProperty("state").GetString());
        Assert.Equal($"link A {link} is free", findings["port"].GetProperty("text").GetString());
        Assert.Equal("ok", findings["state"].GetProperty("state").GetString());
        Assert.Equal("critical", findings["daemon"].GetProperty("state").GetString());
        Assert.Contains("systemctl start membershipd", findings["daemon"].GetProperty("fix").GetString(), StringComparison.Ordinal);
        Assert.True(findings.ContainsKey("clock") && findings.ContainsKey("stalls"));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Doctor_reports_errors_in_configuration_key_ports_and_state_directory()
    {
        await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "key", "generate", "--out", _scratch["web.key"]);
        File.SetUnixFileMode(_scratch["web.key"], (UnixFileMode)0b110_100_100);
        var readableKey = await RunDoctor(new FakeConnector(), CreateConfiguration("127.0.0.1:5999"), "--node", "n1");
        File.SetUnixFileMode(_scratch["web.key"], (UnixFileMode)0b110_000_000);
        File.SetUnixFileMode(_scratch["state"], (UnixFileMode)0b111_101_101);
        var foreignAddress = await RunDoctor(new FakeConnector(), CreateConfiguration("192.0.2.1:5405"), "--node", "n1");
        var typo = await RunDoctor(new FakeConnector(), CreateConfiguration("127.0.0.1:5999") + "quorom: {}\n", "--node", "n1");
        using var occupiedSocket = new System.Net.Sockets.Socket(
            System.Net.Sockets.AddressFamily.InterNetwork, System.Net.Sockets.SocketType.Dgram, System.Net.Sockets.ProtocolType.Udp);
        occupiedSocket.Bind(new System.Net.IPEndPoint(System.Net.IPAddress.Loopback, 0));
        var portInUse = await RunDoctor(
            new FakeConnector(), CreateConfiguration(occupiedSocket.LocalEndPoint!.ToString()!), "--node", "n1");
        var missing = await RunDoctor(new FakeConnector(), CreateConfiguration("127.0.0.1:5999"), "--config", _scratch["none.yaml"]);

        Assert.Contains("chmod 0600", readableKey.Output, StringComparison.Ordinal);
        Assert.Contains("this host does not have that address", foreignAddress.Output, StringComparison.Ordinal);
        Assert.Contains("chmod 0700", foreignAddress.Output, StringComparison.Ordinal);
        Assert.Contains("quorom", typo.Output, StringComparison.Ordinal);
        Assert.Contains("is in use by another program", portInUse.Output, StringComparison.Ordinal);
        Assert.Equal(64, missing.ExitCode); // --config is specified twice.
        Assert.All((MbrRun[])[readableKey, foreignAddress, typo, portInUse], static run => Assert.Equal(2, run.ExitCode));
    }

    private static DoctorFinding FindFinding(GetStatusResponse status, string check) =>
        ClusterFindings.FromStatus(status).Single(finding => finding.Check == check);

    private static ProblemList NoProblems => ProblemList.FromStatus(new GetStatusResponse());

    [Fact]
    public void Quorum_check_warns_about_a_full_disk_unless_the_problem_is_hidden()
    {
        var quorumState = new Quorum { Quorate = true, Votes = 3, VotesNeeded = 2, VotesExpected = 3, Reason = "3 of 3 votes, need 2" };
        var full = new Problem { Id = "disk-full:n2", Text = "The disk of n2 is full." };

        var check = ClusterChecks.CheckQuorum(quorumState, ProblemList.FromStatus(new GetStatusResponse { Problems = { full } }), 1, 0);

        Assert.Equal((CheckState.Warning, "quorate, 3 of 3 votes, need 2; The disk of n2 is full."), (check.State, check.Message));
        Assert.Equal(
            CheckState.Ok,
            ClusterChecks.CheckQuorum(
                quorumState, ProblemList.FromStatus(new GetStatusResponse { Problems = { new Problem(full) { HiddenMs = 1 } } }), 1,
                0).State);
    }

    [Fact]
    public void Quorum_check_does_not_repeat_votes_or_missing_nodes_from_the_reason()
    {
        var quorumState = new Quorum
        {
            Quorate = true,
            Votes = 2,
            VotesNeeded = 2,
            VotesExpected = 3,
            Reason = "2 of 3 votes, need 2; node n3 is missing",
            Members = { new QuorumMember { Name = "n3", Votes = 1 } },
        };

        Assert.Equal("quorate, 2 of 3 votes, need 2; node n3 is missing", ClusterChecks.CheckQuorum(quorumState, NoProblems, 1, 0).Message);
        Assert.Equal(
            "quorate, 2 of 3 votes, need 2; missing: n3",
            ClusterChecks.CheckQuorum(new Quorum(quorumState) { Reason = "" }, NoProblems, 1, 0).Message);
        var starting = new Quorum(quorumState) { Synchronizing = true, Reason = "this node has not formed a view yet" };
        Assert.Equal(
            "quorate, 2 of 3 votes, need 2: this node has not formed a view yet; missing: n3",
            ClusterChecks.CheckQuorum(starting, NoProblems, 1, 0).Message);

        // The daemon's reason does not name a missing node that has no votes.
        quorumState.Members.Add(new QuorumMember { Name = "n4" });
        Assert.Equal(
            "quorate, 2 of 3 votes, need 2; node n3 is missing; missing and without votes: n4",
            ClusterChecks.CheckQuorum(quorumState, NoProblems, 1, 0).Message);
    }

    [Fact]
    public void All_findings_are_ok_for_a_healthy_cluster()
    {
        Assert.All(
            ClusterFindings.FromStatus(new GetStatusResponse(SampleClusterStatuses.Healthy()) { Dropped = { ["bad_tag"] = 0 } }),
            static finding => Assert.Equal((CheckState.Ok, ""), (finding.State, finding.Fix)));
    }

    [Theory]
    [InlineData("node-deaf:n1", "nodes")]
    [InlineData("partition:web", "nodes")]
    [InlineData("link-narrow:A:n1-n2", "mtu")]
    [InlineData("wrong-key:n3", "keys")]
    [InlineData("versions:web", "versions")]
    [InlineData("disk-full:n1", "disk-full")]
    public void Doctor_reports_each_problem_under_its_check_name(string id, string check)
    {
        var status = SampleClusterStatuses.Healthy();
        status.Problems.Add(new Problem { Id = id, Level = ProblemLevel.Warning, Text = "so it is" });

        Assert.Equal((CheckState.Warning, "so it is"), (FindFinding(status, check).State, FindFinding(status, check).Text));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Doctor_reports_a_suspended_daemon_instead_of_a_port_conflict()
    {
        await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "key", "generate", "--out", _scratch["web.key"]);
        using var frozen = Process.Start("sleep", "600");
        try
        {
            using (var stop = Process.Start("kill", ["-STOP", $"{frozen.Id}"])) await stop.WaitForExitAsync();
            using var occupiedSocket = new System.Net.Sockets.Socket(
                System.Net.Sockets.AddressFamily.InterNetwork, System.Net.Sockets.SocketType.Dgram, System.Net.Sockets.ProtocolType.Udp);
            occupiedSocket.Bind(new System.Net.IPEndPoint(System.Net.IPAddress.Loopback, 0));

            var run = await RunDoctor(
                new FrozenConnector(frozen.Id), CreateConfiguration(occupiedSocket.LocalEndPoint!.ToString()!), "--node", "n1", "--socket",
                "/run/membership/api.sock", "--timeout", "100ms");

            Assert.Contains(
                $"membershipd (process {frozen.Id}) holds the socket and the ports but is suspended", run.Output, StringComparison.Ordinal);
            Assert.Contains($"kill -CONT {frozen.Id}", run.Output, StringComparison.Ordinal);
            Assert.DoesNotContain("another program", run.Output, StringComparison.Ordinal);
        }
        finally
        {
            frozen.Kill();
        }
    }

    /// <summary>Simulates a frozen daemon, which accepts connections but never responds.</summary>
    private sealed class FrozenConnector(int process) : Run.IDaemonConnector
    {
        public Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
            new UnresponsiveConnector().ConnectAsync(options, cancellationToken);

        public int? GetListenerProcessId(string socket) => process;
    }

    [Fact]
    public void Doctor_reports_drift_between_the_file_and_the_active_configuration()
    {
        var invalidFile = ClusterFindings.CheckConfigurationDrift(
            new ReloadResponse { Mistakes = { new ConfigurationMistake { Line = 3, Message = "bad" } } });
        var reload = ClusterFindings.CheckConfigurationDrift(
            new ReloadResponse { Differences = { new ConfigurationDifference { What = "timing.token" } } });

        Assert.Equal(CheckState.Critical, invalidFile.State);
        Assert.Equal(
            (CheckState.Warning, "copy the same file to all nodes, then run this once on any node: mbr config reload"),
            (reload.State, reload.Fix));
        Assert.Equal(CheckState.Ok, ClusterFindings.CheckConfigurationDrift(new ReloadResponse()).State);
    }

    [Theory]
    [InlineData(MistakeKind.PendingEdit, false, "on this node, run: mbr config apply")]
    [InlineData(MistakeKind.Unspecified, true, "mbr config apply; until then, the daemon restarts with the committed files")]
    [InlineData(MistakeKind.KeyFile, true, "mbr key rotate; until then, the daemon restarts with the committed files")]
    public void Doctor_does_not_claim_that_a_managed_daemon_cannot_restart(MistakeKind kind, bool isCritical, string fix)
    {
        var drift = ClusterFindings.CheckConfigurationDrift(new ReloadResponse
        {
            Mistakes = { new ConfigurationMistake { Kind = kind } },
            HowToApply = ApplyMethod.Apply,
            StartsFromCopy = true,
        });

        Assert.Equal(isCritical ? CheckState.Critical : CheckState.Warning, drift.State);
        Assert.EndsWith(fix, drift.Fix, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("ring.window", "to apply ring.window, restart membershipd on all nodes at the same time")]
    [InlineData("link_policy", "to apply link_policy, restart membershipd on all nodes at the same time")]
    [InlineData("api.socket", "to apply api.socket, restart membershipd on each node, one at a time")]
    public void Rolling_restart_is_advised_only_if_it_cannot_partition_the_cluster(string setting, string fix)
    {
        var drift = ClusterFindings.CheckConfigurationDrift(
            new ReloadResponse { Differences = { new ConfigurationDifference { What = setting, NeedsRestart = true } } });

        Assert.StartsWith(fix, drift.Fix, StringComparison.Ordinal);
    }

    [Fact]
    public void Changed_addresses_require_a_restart_of_only_the_affected_nodes()
    {
        var drift = ClusterFindings.CheckConfigurationDrift(new ReloadResponse
        {
            Differences =
            {
                new ConfigurationDifference { What = "nodes.n3.links", NeedsRestart = true, RestartOf = "n3" },
                new ConfigurationDifference { What = "nodes.n4.links", NeedsRestart = true, RestartOf = "n4" },
            },
        });

        Assert.Equal(
            "to apply nodes.n3.links, nodes.n4.links, restart membershipd on n3, then on n4: "
            + "until then the other nodes reach each at its old address",
            drift.Fix);
    }

    [Fact]
    public void Doctor_findings_repeat_the_problems_reported_by_the_daemon()
    {
        var status = SampleClusterStatuses.Degraded();
        status.Problems[1].HiddenMs = 1;
        status.Problems.Add(
            new Problem { Id = "resource-down:web", Level = ProblemLevel.Critical, Text = "web has failed.", Command = "mbr why web" });

        Assert.Equal(
            new DoctorFinding(
                "nodes", CheckState.Warning, "n3 was stopped and left the cluster.", "Start it; on n3: systemctl start membershipd"),
            FindFinding(status, "nodes"));
        Assert.Equal(
            new DoctorFinding(
                "links", CheckState.Ok, "hidden: Link B between n2 and n4 is down.", "Look at the cable, the switch and the interface"),
            FindFinding(status, "links"));
        Assert.Equal(
            new DoctorFinding("resource-down", CheckState.Critical, "web has failed.", "mbr why web"),
            FindFinding(status, "resource-down"));
        Assert.Equal("4 of 5 votes, need 3", FindFinding(status, "quorum").Text);
    }

    [Fact]
    public void Timer_delay_is_a_warning_from_a_quarter_of_the_link_timeout()
    {
        Assert.Equal(CheckState.Ok, HostChecks.EvaluateSchedulingStalls(TimeSpan.FromMilliseconds(149), 600).State);
        Assert.Equal(CheckState.Warning, HostChecks.EvaluateSchedulingStalls(TimeSpan.FromMilliseconds(150), 600).State);
        Assert.Equal(CheckState.Warning, HostChecks.EvaluateSchedulingStalls(TimeSpan.FromMilliseconds(150), 0).State);
    }

    [Fact]
    public async Task Doctor_runs_the_cluster_checks_if_a_daemon_is_running()
    {
        await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "key", "generate", "--out", _scratch["web.key"]);
        var daemon = CreateDaemon(SampleClusterStatuses.Healthy());

        var run = await RunDoctor(
            FakeConnector.ForDaemon(daemon), CreateConfiguration("127.0.0.1:5999"), "--socket", "/run/membership/api.sock", "--json");

        var checks = run.Json.GetProperty("findings")
            .EnumerateArray()
            .Select(static each => each.GetProperty("check").GetString())
            .ToList();
        Assert.Subset(
            checks.ToHashSet()!,
            new HashSet<string> { "daemon", "nodes", "links", "mtu", "versions", "keys", "digests", "quorum", "drift" });
        Assert.Equal(new ReloadRequest { Apply = false }, Assert.Single(daemon.RecordedRequests));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Doctor_skips_a_check_whose_request_times_out()
    {
        var daemon = CreateDaemon(SampleClusterStatuses.Healthy());
        daemon.Status!.Dropped.Clear();
        daemon.ReloadResult = null;
        var run = await RunDoctor(
            FakeConnector.ForDaemon(daemon), CreateConfiguration("127.0.0.1:5999"), "--node", "n1", "--socket", "/run/membership/api.sock",
            "--timeout", "2s");

        Assert.Contains("? skipped  drift         MB1206", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("broken  ", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public void Every_check_state_has_a_name_and_every_catalogue_exit_code_is_known()
    {
        Assert.All(Enum.GetValues<CheckState>(), static state => Assert.NotEmpty(CheckResult.FormatState(state)));
        Assert.Equal(7, ExitCode.Degraded);
        Assert.Equal(
            ErrorCatalogue.All.Select(static entry => entry.ExitCode).Distinct().Except(ExitCode.All.Select(static code => code.Code)), []);
    }
}
