using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Containers;

[Trait("Depth", "system")]
public sealed class ShutdownTests(ITestOutputHelper output)
{
    private const string Prepare = """
        mkdir -p image/usr/bin && cd image
        cp /usr/bin/busybox usr/bin && chroot . /usr/bin/busybox --install -s /usr/bin
        tar -c . | podman import --quiet - localhost/db
        printf '[Service]\nExecStart=/bin/sleep infinity\nExecStop=/bin/sh -c "sleep 3; echo client has stopped >>/lab/%%H"\n' \
            >/etc/systemd/system/client.service
        """;

    /// <summary>Takes longer to stop than the 10 s that podman allows by default.</summary>
    private const string Database = """
        stop() { trap '' TERM; echo db stops >>/lab/$MEMBERSHIP_NODE; sleep 15; echo db has stopped >>/lab/$MEMBERSHIP_NODE; exit; }
        trap stop TERM
        while :; do sleep 0.2; done
        """;

    [LabFact]
    public async Task Reboot_stops_a_container_in_the_order_and_with_the_timeout_of_the_cluster()
    {
        using var lab = new DebianLab(output.WriteLine);
        lab.Run("n1", Prepare);
        lab.WriteFile("n1", "/lab/db.sh", Database);
        lab.StartCluster("""
            timing: wan
            resources:
              - { name: db, type: container, runtime: podman, image: localhost/db, command: [/usr/bin/sh, /lab/db.sh],
                  volumes: ["/lab:/lab"], network: host, stop_timeout: 60s, only: [n1] }
              - { name: client, type: systemd, unit: client, with: db }
              - { name: old, type: container, image: localhost/db, command: [/usr/bin/sleep, "9999"], network: host, stop_timeout: 1s,
                  arguments: [--cgroup-parent=machine.slice], only: [n1] }
            """, hasFencing: false);
        await lab.WaitUntilRunningAsync("client", "n1");
        await lab.WaitUntilAsync("n2", "mbr problem list --json | grep -o 'stops-early:[a-z]*' | xargs | grep -x stops-early:old");

        lab.Reboot("n1");

        Assert.Equal(["client has stopped", "db stops", "db has stopped"], lab.ReadLines("n2", "/lab/n1"));
    }
}
