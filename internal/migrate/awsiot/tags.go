package awsiot

import (
	"context"
	"maps"
	"strings"
)

// copyTags gives an object in Unio the tags that it has in AWS.
func (m *migration) copyTags(ctx context.Context, arn string) error {
	return m.leaveIfRefused(kindTags, resourceOf(arn), m.replaceTags(ctx, arn))
}

func (m *migration) replaceTags(ctx context.Context, arn string) error {
	list := listTags.request().with("resourceArn", arn)
	wanted, err := m.source.all(ctx, listTags, list)
	if err != nil {
		return err
	}
	// AWS's own tags, such as those of CloudFormation, cannot be set by anybody else.
	maps.DeleteFunc(wanted,
		func(key string, _ object) bool { return strings.HasPrefix(key, "aws:") })
	own, err := m.target.all(ctx, listTags, list)
	if err != nil {
		return err
	}
	for key := range own {
		if wanted[key] == nil {
			untag := untagResource.request().
				withJSON(object{"resourceArn": arn, "tagKeys": []string{key}})
			if err := m.apply(ctx, kindTags, deleted, untag); err != nil {
				return err
			}
		}
	}
	for key, tag := range wanted {
		set := tagResource.request().withJSON(object{"resourceArn": arn, "tags": []object{tag}})
		switch {
		case own[key] == nil:
			err = m.apply(ctx, kindTags, created, set)
		case own[key].hasSame(tag, "Value"):
			m.report.count(kindTags, unchanged)
		default:
			err = m.apply(ctx, kindTags, changed, set)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
