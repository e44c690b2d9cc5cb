//go:build linux

package machines

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/stretchr/testify/require"
)

// Instance is what the account says of a machine.
type Instance struct {
	ID, Name     string
	Region, Zone string
	Launched     bool // by an autoscaling group, from its launch template
	PublicIP     string
	UserData     []byte
	Ingress      []Rule
	Volumes      []string // the IDs of its disks, without the root disk
	Role         string
	Parameters   []string // patterns of the ARNs that the role may read with ssm:GetParameter
	Buckets      []string // patterns of the ARNs that it may use with s3:GetObject and s3:PutObject
}

// Rule is an ingress rule of a security group.
type Rule struct {
	Protocol string   `xml:"ipProtocol"`
	From     int      `xml:"fromPort"`
	To       int      `xml:"toPort"`
	Sources  []string `xml:"ipRanges>item>cidrIp"`
}

// Instances returns the running instances of a region.
func (c *Cloud) Instances(region string) (all []Instance) {
	c.t.Helper()
	var described struct {
		Instances []struct {
			ID         string   `xml:"instanceId"`
			State      string   `xml:"instanceState>name"`
			Zone       string   `xml:"placement>availabilityZone"`
			Profile    string   `xml:"iamInstanceProfile>arn"`
			RootDevice string   `xml:"rootDeviceName"`
			Interfaces []string `xml:"networkInterfaceSet>item>networkInterfaceId"`
			Disks      []struct {
				Device string `xml:"deviceName"`
				Volume string `xml:"ebs>volumeId"`
			} `xml:"blockDeviceMapping>item"`
			Tags []struct {
				Key   string `xml:"key"`
				Value string `xml:"value"`
			} `xml:"tagSet>item"`
		} `xml:"reservationSet>item>instancesSet>item"`
	}
	c.ask("ec2", region, &described, "DescribeInstances")
	for _, d := range described.Instances {
		if d.State != "running" {
			continue
		}
		tags := map[string]string{}
		for _, tag := range d.Tags {
			tags[tag.Key] = tag.Value
		}
		i := Instance{ID: d.ID, Name: tags["Name"], Region: region, Zone: d.Zone}
		for _, disk := range d.Disks {
			if disk.Device != d.RootDevice {
				i.Volumes = append(i.Volumes, disk.Volume)
			}
		}
		if template := tags["aws:ec2launchtemplate:id"]; template != "" {
			c.readTemplate(&i, template, tags["aws:ec2launchtemplate:version"])
		} else {
			c.readInterface(&i, d.Interfaces[0])
			c.readRole(&i, path.Base(d.Profile))
		}
		var attribute struct {
			UserData string `xml:"userData>value"`
		}
		c.ask("ec2", region, &attribute, "DescribeInstanceAttribute", "InstanceId", i.ID, "Attribute", "userData")
		var err error
		i.UserData, err = base64.StdEncoding.DecodeString(attribute.UserData)
		require.NoError(c.t, err)
		all = append(all, i)
	}
	return all
}

func (c *Cloud) readInterface(i *Instance, id string) {
	var described struct {
		Groups    []string `xml:"networkInterfaceSet>item>groupSet>item>groupId"`
		Addresses []struct {
			IP        string `xml:"publicIp"`
			Interface string `xml:"networkInterfaceId"`
		} `xml:"addressesSet>item"`
	}
	c.ask("ec2", i.Region, &described, "DescribeNetworkInterfaces", "NetworkInterfaceId.1", id)
	c.ask("ec2", i.Region, &described, "DescribeAddresses")
	for _, a := range described.Addresses {
		if a.Interface == id {
			i.PublicIP = a.IP
		}
	}
	c.readGroups(i, described.Groups)
}

// readTemplate applies the interface and the profile of a launch template, which moto's autoscaling groups ignore.
func (c *Cloud) readTemplate(i *Instance, id, version string) {
	var described struct {
		Data struct {
			Profile string   `xml:"iamInstanceProfile>name"`
			Public  bool     `xml:"networkInterfaceSet>item>associatePublicIpAddress"`
			Groups  []string `xml:"networkInterfaceSet>item>groupSet>groupId"`
		} `xml:"launchTemplateVersionSet>item>launchTemplateData"`
	}
	c.ask("ec2", i.Region, &described, "DescribeLaunchTemplateVersions", "LaunchTemplateId", id, "LaunchTemplateVersion.1", version)
	i.Launched = true
	if described.Data.Public {
		c.serials++
		i.PublicIP = fmt.Sprintf("198.51.100.%d", c.serials)
	}
	c.readGroups(i, described.Data.Groups)
	c.readRole(i, described.Data.Profile)
}

func (c *Cloud) readGroups(i *Instance, groups []string) {
	for _, group := range groups {
		var described struct {
			Rules []Rule `xml:"securityGroupInfo>item>ipPermissions>item"`
		}
		c.ask("ec2", i.Region, &described, "DescribeSecurityGroups", "GroupId.1", group)
		i.Ingress = append(i.Ingress, described.Rules...)
	}
}

// readRole reads the inline policies of a profile's role.
func (c *Cloud) readRole(i *Instance, profile string) {
	var described struct {
		Role     string   `xml:"GetInstanceProfileResult>InstanceProfile>Roles>member>RoleName"`
		Policies []string `xml:"ListRolePoliciesResult>PolicyNames>member"`
		Document string   `xml:"GetRolePolicyResult>PolicyDocument"`
	}
	c.ask("iam", "us-east-1", &described, "GetInstanceProfile", "InstanceProfileName", profile)
	i.Role = described.Role
	c.ask("iam", "us-east-1", &described, "ListRolePolicies", "RoleName", i.Role)
	for _, name := range described.Policies {
		c.ask("iam", "us-east-1", &described, "GetRolePolicy", "RoleName", i.Role, "PolicyName", name)
		document, err := url.PathUnescape(described.Document)
		require.NoError(c.t, err)
		var policy struct {
			Statement []struct {
				Effect           string
				Action, Resource []string
			}
		}
		require.NoError(c.t, json.Unmarshal([]byte(document), &policy), "actions and resources must be lists: %s", document)
		for _, s := range policy.Statement {
			require.Equal(c.t, "Allow", s.Effect, "other effects are not emulated")
			if matchesAny(s.Action, "s3:GetObject") && matchesAny(s.Action, "s3:PutObject") {
				i.Buckets = append(i.Buckets, s.Resource...)
			}
			if matchesAny(s.Action, "ssm:GetParameter") {
				i.Parameters = append(i.Parameters, s.Resource...)
			}
		}
	}
}

// matchesAny reports whether a name equals one of the patterns, which may end with a star.
func matchesAny(patterns []string, name string) bool {
	for _, pattern := range patterns {
		if prefix, star := strings.CutSuffix(pattern, "*"); pattern == name || star && strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// ask calls an action of a query API with pairs of names and values, and decodes the XML answer.
func (c *Cloud) ask(service, region string, answer any, action string, pairs ...string) {
	c.t.Helper()
	query := url.Values{"Action": {action}, "Version": {map[string]string{"ec2": "2016-11-15", "iam": "2010-05-08"}[service]}}
	for ; len(pairs) > 0; pairs = pairs[2:] {
		query.Set(pairs[0], pairs[1])
	}
	require.NoError(c.t, c.request(service, region, "/", query.Encode(), answer), action)
}

func (c *Cloud) get(service, region, resource string, answer any) error {
	return c.request(service, region, resource, "", answer)
}

func (c *Cloud) request(service, region, resource, form string, answer any) error {
	method := http.MethodGet
	if form != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(context.Background(), method, c.moto.JoinPath(resource).String(), strings.NewReader(form))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	// moto takes the service and the region from the signature, and does not check it.
	request.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=mock/20260101/"+region+"/"+service+"/aws4_request, SignedHeaders=host, Signature=0")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %s", service, response.Status, body)
	}
	return xml.Unmarshal(body, answer)
}
