package aws

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/textfile"
)

// Role is a role of IAM. All but the ARN is optional.
type Role struct {
	ARN, Session, ExternalID string
	// Region is that of STS.
	Region string
}

func (r Role) params(action string) url.Values {
	params := url.Values{"Action": {action}, "Version": {"2011-06-15"}, "RoleArn": {r.ARN}, "RoleSessionName": {cmp.Or(r.Session, "tidemark")}}
	if r.ExternalID != "" {
		params.Set("ExternalId", r.ExternalID)
	}
	return params
}

// sts returns the endpoint that hands out a role, and its region.
func (s *Source) sts(r Role) (*url.URL, string, error) {
	region := cmp.Or(r.Region, s.Region(), "us-east-1")
	address := "https://sts." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		address += ".cn"
	}
	endpoint, err := url.Parse(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"), address))
	if err != nil {
		return nil, "", fmt.Errorf("there is no address of STS for the region %q", region)
	}
	return endpoint, region, nil
}

func (s *Source) assume(ctx context.Context, r Role, as Credentials) (Credentials, error) {
	endpoint, region, err := s.sts(r)
	if err != nil {
		return Credentials{}, err
	}
	body, err := ask(ctx, s.Client, http.MethodGet, as.Presign(endpoint, "sts", region, r.params("AssumeRole"), time.Now()), nil, "")
	return r.granted(body, err)
}

// assumeWithToken is how a pod of EKS gets the role of its service account.
func (s *Source) assumeWithToken(ctx context.Context, r Role, file string) (Credentials, error) {
	endpoint, _, err := s.sts(r)
	if err != nil {
		return Credentials{}, err
	}
	token, err := textfile.ReadFile(file)
	if err != nil {
		return Credentials{}, err
	}
	form := r.params("AssumeRoleWithWebIdentity")
	form.Set("WebIdentityToken", strings.TrimSpace(string(token)))
	body, err := ask(ctx, s.Client, http.MethodPost, endpoint.String(), http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, form.Encode())
	return r.granted(body, err)
}

// granted reads the answer of STS. Of a refusal it keeps only the code, because the message
// may repeat the request.
func (r Role) granted(body []byte, err error) (Credentials, error) {
	var answer struct {
		Assumed   Credentials `xml:"AssumeRoleResult>Credentials"`
		WithToken Credentials `xml:"AssumeRoleWithWebIdentityResult>Credentials"`
		Code      string      `xml:"Error>Code"`
	}
	if xml.Unmarshal(body, &answer) != nil && err == nil {
		err = errors.New("the answer is not one of STS")
	}
	if err != nil {
		return Credentials{}, errors.New(strings.TrimSpace(fmt.Sprintf("assume the role %s: %v %s", r.ARN, err, answer.Code)))
	}
	return checked(cmp.Or(answer.Assumed, answer.WithToken))
}

const maxAnswerBytes = 64 << 10

// ask returns the body of an answer, also that of a refusal. Its errors name only the host.
func ask(ctx context.Context, client *http.Client, method, address string, header http.Header, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
	if err != nil {
		return nil, errors.New("the address is not a URL")
	}
	if header != nil {
		req.Header = header
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", req.URL.Host, errors.Unwrap(err))
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answers %s", req.URL.Host, resp.Status)
	}
	return answer, err
}
