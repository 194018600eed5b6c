using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Differential;

/// <summary>Runs keepalived beside its import, with notify scripts that start and stop the service, so a wrong call is an outage.</summary>
[Trait("Depth", "system")]
public sealed class NotifyOrderTests(ITestOutputHelper output)
{
    private const int Timeouts = 3;

    [LabFact]
    public async Task Single_timeouts_a_paused_master_and_a_booting_backup()
    {
        using var both = new Comparison(output);
        ObservedPair[] pairs = [both.Original, both.Import];
        await both.StartAsync(
            "keepalived", static host => [("/etc/keepalived/keepalived.conf", FormatConfiguration(host))],
            static root => $"{root}/etc/keepalived/keepalived.conf");

        var takeovers = Count("start-n2");
        await both.CompareAsync("single runs of the check time out", "n1", static pair =>
        {
            for (var count = 0; count < Timeouts; count++) TimeOutOnce(pair);
        });
        Assert.Equal(takeovers, Count("start-n2"));

        await both.CompareAsync("the master is paused until the backup serves", "n1", static pair =>
        {
            var before = pair.CountLines("start-n2");
            pair.Lab.SetPaused("n1", true);
            WaitFor(pair, $"(($(cat /lab/start-n2 | wc -l) > {before}))");
            pair.Lab.SetPaused("n1", false);
        });
        AssertBackupIsStopped();

        var stops = Count("stop-n2");
        await both.CompareAsync("the backup boots with its service enabled", "n1", pair => both.Reboot(pair, "n2"));
        Assert.Equal(stops.Select(static before => before + 1), Count("stop-n2"));
        AssertBackupIsStopped();

        int[] Count(string name) => [.. pairs.Select(pair => pair.CountLines(name))];

        void AssertBackupIsStopped() => Assert.All(pairs, static pair => WaitFor(pair, "! systemctl is-active nginx"));
    }

    /// <summary>Returns after the next good run, so that no two failures are consecutive.</summary>
    private static void TimeOutOnce(ObservedPair pair)
    {
        pair.SetFlag("hang-n1", true);
        WaitFor(pair, "[ ! -e /lab/hang-n1 ]");
        WaitFor(pair, $"(($(wc -l </lab/checked-n1) > {pair.CountLines("checked-n1")}))");
    }

    private static void WaitFor(ObservedPair pair, string test) =>
        pair.Lab.Run("n2", $"until {test}; do ((SECONDS < 60)); sleep 0.2; done");

    /// <summary>Without a timeout of its own, the check times out just when its next run is due.</summary>
    private static string FormatConfiguration(string host) => $$"""
        global_defs {
            script_user root
        }
        vrrp_script check {
            script /usr/local/bin/hanging-check
            interval 2
            fall 2
        }
        vrrp_instance web {
            interface eth0
            virtual_router_id 51
            state {{(host == "n1" ? "MASTER" : "BACKUP")}}
            priority {{(host == "n1" ? 110 : 100)}}
            virtual_ipaddress {
                10.0.0.100/24
            }
            track_script {
                check
            }
            notify_master "/usr/local/bin/switch start"
            notify_backup "/usr/local/bin/switch stop"
        }

        """;
}
