using System.Text.Json.Nodes;
using Membership.Namespaces;

namespace Membership.EndToEnd.Alerts;

/// <summary>Debian's Alertmanager on the lab's client, behind TLS with a certificate of its own. It ends with the lab.</summary>
internal sealed class LabAlertmanager
{
    public const string Receiver = $$"""{ name: monitor, format: alertmanager, url: "{{Url}}", ca_file: /lab/monitor.pem }""";

    private const string Url = "https://10.0.0.201:9093/api/v2/alerts";

    private readonly DebianLab _lab;

    public LabAlertmanager(DebianLab lab)
    {
        _lab = lab;
        var package = DebianPackageSets.Locate("alertmanager");
        Xunit.Assert.True(Directory.Exists(package), "run tests/system/unpack-packages.sh alertmanager");
        lab.Run(DebianLab.Client, $$"""
            cd {{lab.SharedDirectory}}
            openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=monitor -addext subjectAltName=IP:10.0.0.201 \
                -keyout monitor.key -out monitor.pem
            chmod 644 monitor.pem
            echo '{ tls_server_config: { cert_file: monitor.pem, key_file: monitor.key } }' >monitor-web.yaml
            echo '{ route: { receiver: none }, receivers: [{ name: none }] }' >monitor.yaml
            setsid unshare --mount sh -c 'mount -t overlay overlay -o lowerdir={{package}}/usr:/usr /usr &&
                exec prometheus-alertmanager --config.file=monitor.yaml --web.config.file=monitor-web.yaml --storage.path=monitor-data \
                    --web.listen-address=10.0.0.201:9093 --cluster.listen-address=' </dev/null >monitor.log 2>&1 &
            """);
    }

    /// <summary>Waits until exactly these incidents are firing, each given as its name and its severity.</summary>
    public Task WaitForAsync(TimeSpan limit, params string[] incidents) => Eventually.HoldsAsync(
        $"Alertmanager has only [{string.Join(", ", incidents)}]", limit, () => ListFiring().SequenceEqual(incidents),
        () => string.Join(", ", ListFiring()));

    private string ReadAlerts() => _lab.Run(DebianLab.Client, $"curl -sSf --cacert {_lab.SharedDirectory}/monitor.pem {Url}");

    private List<string> ListFiring() =>
    [
        .. from alert in JsonNode.Parse(ReadAlerts())!.AsArray()
           where $"{alert["labels"]!["alertname"]}" == "MembershipIncident"
           let incident = $"{alert["labels"]!["incident"]} {alert["labels"]!["severity"]}"
           orderby incident
           select incident,
    ];
}
