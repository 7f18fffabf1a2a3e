# Part of playbook.yaml: installs rclone if it is missing.
- name: Install rclone
  ansible.builtin.package:
    name: rclone
  when: "'rclone' not in installed"
  # An unattended upgrade may hold dpkg's lock, for which older versions of this module do not wait.
  register: rclone
  until: rclone is succeeded or 'lock' not in rclone.msg | default('')
  retries: 60
  delay: 5
