using Membership.EndToEnd.Setup;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Hosts;

[Trait("Depth", "system")]
public sealed class FipsTests(ITestOutputHelper output)
{
    /// <summary>Makes OpenSSL's FIPS provider the only source of algorithms, as the FIPS mode of RHEL and Ubuntu does.</summary>
    private const string EnableFips = """
        openssl fipsinstall -quiet -module /usr/lib/*/ossl-modules/fips.so -out /etc/ssl/fipsmodule.cnf
        printf '%s\n' 'openssl_conf = init' '.include /etc/ssl/fipsmodule.cnf' '[init]' 'providers = providers' \
            'alg_section = algorithms' '[providers]' 'fips = fips_sect' 'base = base' '[base]' 'activate = 1' '[algorithms]' \
            'default_properties = fips=yes' >/etc/ssl/openssl.cnf
        openssl sha256 </dev/null && ! openssl md5 </dev/null
        """;

    [LabFact]
    public async Task Cluster_is_created_and_gets_a_node_a_witness_and_a_new_key()
    {
        using var lab = new DebianLab(output.WriteLine, ["n1", "n2", "n3"], DebianLab.OneAddress);
        foreach (var host in lab.Names) lab.Run(host, EnableFips);

        await lab.InitAsync();
        await lab.AddAsync("n2");
        await lab.AddAsync("n3", "--witness");
        lab.Run("n1", "mbr key rotate");

        await lab.WaitForVotesAsync("n2", 3, 3);
        lab.PowerOff("n1");
        await lab.WaitForVotesAsync("n2", 2, 3);
    }
}
