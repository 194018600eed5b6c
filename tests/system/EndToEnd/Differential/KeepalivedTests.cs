using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Differential;

/// <summary>Runs keepalived with the most common shapes of its file, beside the import of that file.</summary>
[Trait("Depth", "system")]
public sealed class KeepalivedTests(ITestOutputHelper output)
{
    private const string StateScripts = """
            notify_master "/usr/local/bin/state master"
            notify_backup "/usr/local/bin/state backup"
            notify_fault "/usr/local/bin/state backup"
            notify_stop "/usr/local/bin/state backup"
        """;

    [LabFact]
    public async Task Master_and_backup_with_a_track_script_and_three_addresses()
    {
        using var both = new Comparison(output);
        await StartAsync(both, weight: 0, host => $$"""
                state {{(host == "n1" ? "MASTER" : "BACKUP")}}
                virtual_ipaddress {
                    10.0.0.100/24
                    10.0.0.101/24
                    10.0.0.102/24
                }
            {{StateScripts}}
            """);

        await both.CompareAsync("the master's check fails", "n2", static pair => pair.SetFlag("broken-n1", true));
        await both.CompareAsync("the other check fails too", "", static pair => pair.SetFlag("broken-n2", true));
        await both.CompareAsync("the backup is repaired", "n2", static pair => pair.SetFlag("broken-n2", false));
        await both.CompareAsync("the master is repaired", "n1", static pair => pair.SetFlag("broken-n1", false));
        await CompareFaultyScriptsAsync(both);
        await both.CompareAsync("the master reboots with a failing check", "n2", pair =>
        {
            pair.SetFlag("broken-n1", true);
            both.Reboot(pair, "n1");
        });
        await both.CompareAsync("the master is repaired", "n1", static pair => pair.SetFlag("broken-n1", false));
        await CompareOutagesAsync(both);
    }

    [LabFact]
    public async Task Unicast_pair_without_preemption_and_with_a_generic_notify_script()
    {
        using var both = new Comparison(output);
        var notes = await StartAsync(both, weight: 0, host => $$"""
                state BACKUP
                nopreempt
                unicast_src_ip 10.0.0.{{(host == "n1" ? 1 : 2)}}
                unicast_peer {
                    10.0.0.{{(host == "n1" ? 2 : 1)}}
                }
                virtual_ipaddress {
                    10.0.0.100/24
                }
                notify /usr/local/bin/generic
            """);

        Assert.Contains("FAULT or STOP, and with the first file's priority", notes, StringComparison.Ordinal);
        await both.CompareAsync("the owner's check fails", "n2", static pair => pair.SetFlag("broken-n1", true));
        await both.CompareAsync("the check is repaired", "n2", static pair => pair.SetFlag("broken-n1", false));
        await both.CompareAsync("the owner reboots", "n1", pair => both.Reboot(pair, "n2"));
        await both.CompareAsync("the owner loses power", "n2", static pair => pair.PowerOff("n1"));
        await both.CompareAsync("the power returns", "n2", pair => both.PowerOn(pair, "n1"));
        await both.CompareAsync("the owner's cable is pulled", "n1", static pair => pair.Lab.PullCable("n2"));
        await both.CompareAsync("the cable is plugged in", "n1", static pair => pair.Lab.PlugCable("n2"));
        await both.CompareAsync("the cable of the higher priority is pulled", "n2", static pair => pair.Lab.PullCable("n1"));
        await both.CompareAsync("that cable is plugged in", "n2", static pair => pair.Lab.PlugCable("n1"));
    }

    [LabFact]
    public async Task Weighted_track_script()
    {
        using var both = new Comparison(output);
        await StartAsync(both, weight: -20, static _ => $$"""
                state BACKUP
                virtual_ipaddress {
                    10.0.0.100/24
                }
            {{StateScripts}}
            """);

        await both.CompareAsync("the master's check fails", "n2", static pair => pair.SetFlag("broken-n1", true));
        await both.CompareAsync("the other check fails too", "n1", static pair => pair.SetFlag("broken-n2", true));
        await both.CompareAsync("the backup is repaired", "n2", static pair => pair.SetFlag("broken-n2", false));
        await both.CompareAsync("the master is repaired", "n1", static pair => pair.SetFlag("broken-n1", false));
        await CompareFaultyScriptsAsync(both);
        await CompareOutagesAsync(both);
    }

    private static Task<string> StartAsync(Comparison both, int weight, Func<string, string> getInstanceLines) =>
        both.StartAsync(
            "keepalived",
            host =>
            [
                ("/etc/keepalived/keepalived.conf", $$"""
                    global_defs {
                        script_user root
                    }
                    vrrp_script check {
                        script /usr/local/bin/check
                        interval 1
                        timeout 5
                        weight {{weight}}
                    }
                    vrrp_instance web {
                        interface eth0
                        virtual_router_id 51
                        priority {{(host == "n1" ? 110 : 100)}}
                        track_script {
                            check
                        }
                    {{getInstanceLines(host)}}
                    }

                    """),
            ],
            static root => $"{root}/etc/keepalived/keepalived.conf");

    /// <summary>The scripts hang through four events, which is longer than a hook with a time limit would last.</summary>
    private static async Task CompareFaultyScriptsAsync(Comparison both)
    {
        foreach (var round in new[] { "first", "second" })
        {
            await both.CompareAsync($"the check fails while the scripts hang, {round} time", "n2", static pair =>
            {
                pair.SetFlag("slow", true);
                pair.SetFlag("broken-n1", true);
            });
            await both.CompareAsync("it is repaired while they hang", "n1", static pair => pair.SetFlag("broken-n1", false));
        }

        await both.CompareAsync("the scripts end with an error", "n1", static pair =>
        {
            pair.SetFlag("failing", true);
            pair.SetFlag("slow", false);
        });
        Assert.Equal((8, 8), (both.Import.CountLines("hung"), both.Import.CountLines("finished")));
        await both.Import.Lab.WaitUntilAsync("n1", "(mbr status --json || true) | grep hook-failed");
        await both.CompareAsync("the check fails while the scripts fail", "n2", static pair => pair.SetFlag("broken-n1", true));
        await both.CompareAsync("everything is repaired", "n1", static pair =>
        {
            pair.SetFlag("failing", false);
            pair.SetFlag("broken-n1", false);
        });
        await both.Import.Lab.WaitUntilAsync("n1", "mbr status");
    }

    private static async Task CompareOutagesAsync(Comparison both)
    {
        await both.CompareAsync("the master's cable is pulled", "n2", static pair => pair.Lab.PullCable("n1"));
        await both.CompareAsync("the cable is plugged in", "n1", static pair => pair.Lab.PlugCable("n1"));
        await both.CompareAsync("the master loses power", "n2", static pair => pair.PowerOff("n1"));
        await both.CompareAsync("the power returns", "n1", pair => both.PowerOn(pair, "n1"));
        await both.CompareAsync("the backup reboots", "n1", pair => both.Reboot(pair, "n2"));
    }
}
